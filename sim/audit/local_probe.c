#include "sim/audit/local_probe.h"

#include "db/reply.h"
#include "node/groups/groups.h"
#include "node/raft/replica.h"
#include "sim/world/world.h"

struct probe {
    struct node_request request; /* Must be first. */
    bool is_served;
};

static void probe_done(struct node_request *request, struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    ((struct probe *)(void *)request)->is_served =
        !reply_read(&r, &item) || item.kind != REPLY_ERROR;
}

bool local_probe_is_served(struct host *host, struct bytes key)
{
    struct probe probe = {
        .request = {.request = {.op = OP_GET, .level = LEVEL_LOCAL, .args = &key, .arg_count = 1},
                    .done = probe_done}};
    router_submit(host->node->router, &probe.request);
    const bool is_served = probe.is_served;
    router_cancel(host->node->router, &probe.request);
    return is_served;
}

void local_probe_check_installing(struct host *host, const struct replica *replica)
{
    if (!replica_is_installing(replica) || replica_is_filling(replica)) {
        return;
    }
    for (uint8_t byte = 0; byte < UINT8_MAX; byte++) {
        const struct bytes key = bytes_of(&byte, 1);
        if (node_group_of_key(host->node->ctx, KEYSPACE_NONE, key) != replica->group) {
            continue;
        }
        if (local_probe_is_served(host, key)) {
            violation_report(&host->world->violation, "local_reads",
                             "node %u answers a local read while group %u installs a snapshot",
                             host->id, replica->group);
        }
        return;
    }
}
