#include "node/control/rebalance/refill_grace.h"

#include "node/context/context.h"
#include "node/control/health/replica_health.h"
#include "node/control/rebalance/private.h"
#include "node/control/state.h"
#include "node/links/peers.h"

#define UPDATE_EVERY_MS 1000
/* The wait for each second that a refill has run. */
#define GRACE_MS_PER_SECOND 10000
#define GRACE_MS_MAX        600000U

/* A replica that reports no progress, as when its node is down, keeps the `previous_ms`. */
static uint32_t grace_of(const struct replica_health *health, uint32_t previous_ms)
{
    if (health->done == 0) {
        return previous_ms;
    }
    const uint64_t ms = (uint64_t)health->seconds * GRACE_MS_PER_SECOND;
    return ms < previous_ms ? previous_ms : ms < GRACE_MS_MAX ? (uint32_t)ms : GRACE_MS_MAX;
}

static void update_peer(const struct control *control, struct peer *peer)
{
    const struct cluster_map *map = control->ctx->view.map;
    uint32_t grace_ms = peer->control->refill_grace_ms;
    bool is_refilled = false;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (cluster_members_have(&shard->target, peer->id) &&
            !cluster_members_have(&shard->replicas, peer->id)) {
            const struct replica_health health = node_replica_health(control, shard, peer->id);
            grace_ms = grace_of(&health, grace_ms);
            is_refilled = true;
        }
    }
    peer->control->refill_grace_ms = is_refilled ? grace_ms : 0;
}

void refill_grace_update(struct control *control)
{
    const struct node_context *ctx = control->ctx;
    if (ctx->now_ms < control->rebalance->grace_update_at_ms || !ctx->booted) {
        return;
    }
    control->rebalance->grace_update_at_ms = ctx->now_ms + UPDATE_EVERY_MS;
    bool is_moving = false;
    for (size_t i = 0; i < ctx->view.map->shard_count && !is_moving; i++) {
        is_moving = cluster_shard_is_moving(&ctx->view.map->shards[i]);
    }
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        struct peer *peer = links_peer_at(control->links, i);
        if (is_moving || peer->control->refill_grace_ms > 0) {
            update_peer(control, peer);
        }
    }
}
