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

enum eviction_state eviction_state_of(const struct control *control,
                                      node_id id,
                                      uint64_t named_at_ms)
{
    const struct node_context *ctx = control->ctx;
    const struct peer *peer = links_peer(control->links, id);
    if (peer == NULL) {
        return id == ctx->self ? EVICTION_ALIVE : EVICTION_DEAD;
    }
    if (peer->heard_at_ms > named_at_ms) {
        return EVICTION_ALIVE;
    }
    if (forward_check_answered_at_ms(peer) > named_at_ms) {
        return EVICTION_ALIVE; /* Reached through another member. */
    }
    /* Allow time for a probe: an idle node may have sent nothing, and a restarted node may have no
     * connection yet. */
    const bool had_time = ctx->now_ms >= named_at_ms + ctx->options.election_max_ms;
    return had_time && peer_is_dead(control->links, id) ? EVICTION_DEAD : EVICTION_UNKNOWN;
}

void eviction_probe(struct control *control, node_id id)
{
    liveness_probe(control->groups, id);
    forward_check_probe_indirectly(control->router, id);
}

bool eviction_is_needed(const struct control *control, node_id id, uint64_t named_at_ms)
{
    const struct cluster_map *map = control->ctx->view.map;
    const struct cluster_node *node = cluster_map_node(map, id);
    return node != NULL && eviction_state_of(control, id, named_at_ms) == EVICTION_ALIVE &&
           last_replica_is_held_by(map, node, NULL);
}

node_id eviction_awaited_at(const struct node_context *ctx, const char *peer)
{
    const struct cluster_map *map = ctx->view.map;
    const struct cluster_node *node = cluster_map_node_by_peer(map, bytes_of_text(peer));
    const bool is_awaited = node != NULL && node->state == CLUSTER_NODE_REMOVING &&
                            last_replica_is_held_by(map, node, NULL);
    return is_awaited ? node->id : NODE_NONE;
}

int eviction_check(const struct control *control,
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
