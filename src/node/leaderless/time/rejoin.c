#include "node/leaderless/time/rejoin.h"

#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/time/clock_driver.h"

void leaderless_shards_rejoin(struct leaderless_shards *shards, node_id peer)
{
    if (!shards->ctx->options.replaces_stopped) {
        return;
    }
    struct list *all = &shards->all;
    for (struct list *link = all->next; link != all; link = link->next) {
        struct leaderless *core = &LIST_ITEM(link, struct leaderless_replica, link)->core;
        for (size_t i = 0; i < core->peer_count; i++) {
            if (core->peers[i].node == peer) {
                /* Forget the peer's progress, as after a restart of this node. */
                core->peers[i] = (struct leaderless_peer){.node = peer};
            }
        }
    }
    leaderless_shards_are_busy(shards);
}
