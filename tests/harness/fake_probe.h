/* node/control/health/probe.h for tests that replace the node: a probe is one empty request to it.
 */
#ifndef Q_TESTS_HARNESS_FAKE_PROBE_H
#define Q_TESTS_HARNESS_FAKE_PROBE_H

#include "base/os/heap.h"
#include "db/reply.h"
#include "harness/fake_parts.h"
#include "node/control/health/probe.h"

struct probe_run {
    struct node_request request;
};

static void fake_probe_done(struct node_request *request, struct bytes reply)
{
    struct node_probe *probe = request->owner;
    heap_free(probe->run);
    probe->done(probe, reply_error_text(reply));
}

void node_probe_start(struct control *control, struct node_probe *probe)
{
    probe->run = heap_alloc(sizeof *probe->run);
    probe->run->request = (struct node_request){
        .request = {.op = OP_NOTHING, .level = probe->level, .keyspace = probe->keyspace},
        .timeout_ms = PROBE_TIMEOUT_MS,
        .done = fake_probe_done,
        .owner = probe};
    router_submit(fake_parts_of(control)->router, &probe->run->request);
}

void node_probe_cancel(struct control *control, struct node_probe *probe)
{
    router_cancel(fake_parts_of(control)->router, &probe->run->request);
    heap_free(probe->run);
}

#endif
