#include "compat/common/node/eviction_check.h"

#include "base/err.h"
#include "core/cluster/planner/last_replica.h"
#include "node/context/context.h"
#include "node/control/health/replica_health.h"
#include "node/control/state.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/raft/liveness.h"
#include "node/router/forward/forward_check.h"

enum leaver_state leaver_state_of(const struct control *control, node_id id, uint64_t named_at_ms)
{
    const struct node_context *ctx = control->ctx;
    const struct peer *peer = links_peer(control->links, id);
    if (peer == NULL) {
        return id == ctx->self ? LEAVER_ALIVE : LEAVER_DEAD;
    }
    if (peer->heard_at_ms > named_at_ms) {
        return LEAVER_ALIVE;
    }
    if (forward_check_answered_at_ms(peer) > named_at_ms) {
        return LEAVER_ALIVE; /* Only the link between the two may be broken. */
    }
    /* An idle node may have had nothing to say, and one that has just restarted no connection. */
    const bool had_time = ctx->now_ms >= named_at_ms + ctx->options.election_max_ms;
    return had_time && peer_is_dead(control->links, id) ? LEAVER_DEAD : LEAVER_UNKNOWN;
}

void leaver_probe(struct control *control, node_id id)
{
    liveness_ask(control->groups, id);
    forward_check_probe_indirectly(control->router, id);
}

bool leaver_is_needed(const struct control *control, node_id id, uint64_t named_at_ms)
{
    const struct cluster_map *map = control->ctx->view.map;
    const struct cluster_node *node = cluster_map_node(map, id);
    return node != NULL && leaver_state_of(control, id, named_at_ms) == LEAVER_ALIVE &&
           last_replica_is_held_by(map, node, NULL);
}

node_id leaver_awaited_at(const struct node_context *ctx, const char *peer)
{
    const struct cluster_map *map = ctx->view.map;
    const struct cluster_node *node = cluster_map_node_by_peer(map, bytes_of_text(peer));
    const bool is_awaited = node != NULL && node->state == CLUSTER_NODE_REMOVING &&
                            last_replica_is_held_by(map, node, NULL);
    return is_awaited ? node->id : NODE_NONE;
}

int leaver_check_eviction(const struct control *control,
                          const struct cluster_shard *shard,
                          uint32_t silence_ms)
{
    const struct cluster_map *map = control->ctx->view.map;
    const struct cluster_members *replicas = &shard->replicas;
    struct node_set excluded = {0};
    for (size_t i = 0; i < replicas->count; i++) {
        if (links_silent_ms(control->links, replicas->nodes[i]) >= silence_ms) {
            (void)node_set_add(&excluded, replicas->nodes[i]);
        }
    }
    if (last_replica_survivors(map, shard, &excluded) == 0) {
        return Q_EUNAVAILABLE;
    }
    for (size_t i = 0; i < replicas->count; i++) {
        if (replica_health_may_be_filling(control, shard, replicas->nodes[i])) {
            (void)node_set_add(&excluded, replicas->nodes[i]);
        }
    }
    return last_replica_survivors(map, shard, &excluded) > 0 ? Q_OK : Q_EAGAIN;
}
