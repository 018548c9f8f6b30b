/* Handles the events of a Raft replica (entries applied, role changes, snapshots, quarantine) for
 * the requests that wait in it. */
#include "base/check.h"
#include "base/mark.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/apply/reply_cache.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/outcome_lookup.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/request/router_state.h"
#include "node/router/request/timing.h"
#include "node/router/scripts/long_scripts.h"

/* The clock is read once in this many entries of a batch. */
#define TIMED_ENTRIES 16

void requests_entry_due(struct router *router, const struct replica *replica)
{
    if (router->raft_engine->entry_count++ % TIMED_ENTRIES == 0) {
        router->timing.began_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    }
    router->timing.work_before = machine_work(&replica->machine);
    router->raft_engine->written_before = replica->machine.overlay.bytes;
}

/* Records the time and the written bytes of an applied entry. `request` is the entry's request, or
 * NULL. A large command may have flushed the overlay (the batch's pending writes). */
static void measure_entry(struct router *router,
                          const struct replica *replica,
                          struct node_request *request)
{
    const size_t bytes = replica->machine.overlay.bytes;
    const size_t before = router->raft_engine->written_before;
    timing_end_command(router, &replica->machine, request,
                       request != NULL ? request->completing.reply_size : 0);
    router->key_stats->written += bytes >= before ? bytes - before : bytes;
    if (bytes == before && request != NULL) {
        router->raft_engine->effects_in_row[request->request.op] = 0;
    }
    if (router->key_stats->written >= WRITE_SAMPLE_BYTES) {
        key_stats_sample_entry(router, &replica->machine);
    }
}

void requests_applied(struct router *router,
                      struct replica *replica,
                      raft_index index,
                      raft_term term,
                      size_t reply_start)
{
    if (replica->is_log_held) {
        long_scripts_note_applied(replica, index, reply_start);
    }
    struct list *link = list_first(&replica->requests->proposed);
    struct node_request *own = NULL;
    /* Terms in a log never decrease, so a proposal of an earlier term can no longer commit. */
    while (link != NULL && (request_at(link)->index <= index || request_at(link)->term < term)) {
        struct node_request *request = request_at(link);
        request_wait(request, REQUEST_COMPLETING, &replica->requests->completing);
        request->completing.reply_start = reply_start;
        /* A write whose entry was overwritten never takes effect. */
        const bool mine = request->index == index && request->term == term;
        request->completing.reply_size =
            mine ? replica_batch_replies(replica).size - reply_start : SIZE_MAX;
        request->version = (struct dot){replica->machine.entry_hlc, ORIGIN_RAFT};
        own = mine ? request : own;
        link = list_first(&replica->requests->proposed);
    }
    measure_entry(router, replica, own);
}

void requests_entry_suspended(struct router *router, struct replica *replica, raft_index index)
{
    struct list *link = list_first(&replica->requests->proposed);
    const bool is_own = link != NULL && request_at(link)->index == index;
    timing_end_long_command(router, is_own ? request_at(link) : NULL);
    router->raft_engine->entry_count = 0;
}

void requests_deliver(struct router *router, struct replica *replica)
{
    router->raft_engine->entry_count = 0;
    if (replica->machine.meta.layout.lock_rows > 0) {
        cross_shard_watch(router->cross_shard);
    }
    struct list *link = list_first(&replica->requests->completing);
    while (link != NULL) {
        struct node_request *request = request_at(link);
        if (request->completing.reply_size == SIZE_MAX) {
            Q_MARK(REQUEST_OVERWRITTEN);
            request_retry(router, request);
        } else if (request->request.op == OP_RESOLVE) {
            outcome_lookup_answer(router, replica, request);
        } else {
            const struct bytes all = replica_batch_replies(replica);
            Q_CHECK(request->completing.reply_start + request->completing.reply_size <= all.size);
            const struct bytes reply = bytes_of(all.data + request->completing.reply_start,
                                                request->completing.reply_size);
            request_finish(router, request,
                           op_has(request->request.op, COMMAND_PASSES_ID)
                               ? reply_cache_complete(replica, &request->request, reply)
                               : reply);
        }
        link = list_first(&replica->requests->completing);
    }
}

void requests_role_changed(struct router *router, struct replica *replica)
{
    struct route *route = groups_route(router->groups, replica->group);
    Q_MARK_IF(REQUEST_READ_REROUTED, !list_is_empty(&replica->requests->reading));
    requests_reroute_all(router, &replica->requests->reading);
    requests_reroute_all(router, &replica->requests->due_reads);
    requests_reroute_all(router, &route->router->parked);
    if (replica->raft.leader != NODE_NONE) {
        forward_leader_changed(router, route, replica->raft.leader);
    }
}

void requests_on_quarantine(struct router *router, struct replica *replica)
{
    attached_reads_fail(router, replica);
    requests_reroute_all(router, &replica->requests->reading);
    requests_reroute_all(router, &replica->requests->ready);
    requests_reroute_all(router, &replica->requests->due_reads);
    struct list counts;
    list_init(&counts);
    struct list *link = router->counting.next;
    while (link != &router->counting) {
        struct node_request *request = request_at(link);
        link = link->next;
        if (request->group == replica->group) {
            list_remove(&request->link);
            list_append(&counts, &request->link);
        }
    }
    link = list_first(&counts);
    while (link != NULL) {
        request_unlink_state(router, request_at(link));
        (void)request_divert_read(router, replica, request_at(link));
        link = list_first(&counts);
    }
}

void requests_on_snapshot(struct router *router, struct replica *replica, raft_index index)
{
    attached_reads_fail(router, replica);
    struct list *link = list_first(&replica->requests->proposed);
    while (link != NULL && request_at(link)->index <= index) {
        struct node_request *request = request_at(link);
        Q_MARK(REQUEST_JUMPED);
        request_handle_unknown(router, request);
        link = list_first(&replica->requests->proposed);
    }
    requests_serve_ready(router, replica);
}

void requests_on_leave(struct router *router, struct replica *replica)
{
    Q_CHECK(list_is_empty(&replica->requests->completing));
    attached_reads_fail(router, replica);
    struct list *link = list_first(&replica->requests->proposed);
    while (link != NULL) {
        request_handle_unknown(router, request_at(link));
        link = list_first(&replica->requests->proposed);
    }
    requests_reroute_all(router, &replica->requests->reading);
    requests_reroute_all(router, &replica->requests->ready);
    requests_reroute_all(router, &replica->requests->due_reads);
}
