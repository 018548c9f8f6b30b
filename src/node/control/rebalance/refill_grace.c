#include "node/control/rebalance/refill_grace.h"

#include "node/context/context.h"
#include "node/control/health/replica_health.h"
#include "node/control/rebalance/private.h"
#include "node/control/state.h"
#include "node/links/peers.h"

#define UPDATE_EVERY_MS 1000
/* The grace period earned by each second that a refill has run. */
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

static void update_new_replicas(const struct control *control, const struct cluster_shard *shard)
{
    for (size_t i = 0; i < shard->target.count; i++) {
        const node_id id = shard->target.nodes[i];
        struct peer *peer =
            cluster_members_have(&shard->replicas, id) ? NULL : links_peer(control->links, id);
        if (peer != NULL) {
            const struct replica_health health = node_replica_health(control, shard, id);
            peer->control->refill_grace_ms = grace_of(&health, peer->control->refill_grace_ms);
            peer->control->is_refilled = true;
        }
    }
}

void refill_grace_update(struct control *control)
{
    const struct node_context *ctx = control->ctx;
    if (ctx->now_ms < control->rebalance->grace_update_at_ms || !ctx->booted) {
        return;
    }
    control->rebalance->grace_update_at_ms = ctx->now_ms + UPDATE_EVERY_MS;
    for (size_t i = 0; i < ctx->view.map->shard_count; i++) {
        update_new_replicas(control, &ctx->view.map->shards[i]);
    }
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        struct control_peer *peer = links_peer_at(control->links, i)->control;
        peer->refill_grace_ms = peer->is_refilled ? peer->refill_grace_ms : 0;
        peer->is_refilled = false;
    }
}
