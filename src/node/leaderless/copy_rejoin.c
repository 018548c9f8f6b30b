#include "node/leaderless/copy_rejoin.h"

#include "node/context/context.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/private.h"

void copies_rejoin(struct copies *copies, node_id peer)
{
    if (!copies->ctx->options.replaces_stopped) {
        return;
    }
    struct list *all = &copies->all;
    for (struct list *link = all->next; link != all; link = link->next) {
        struct leaderless *core = &LIST_ITEM(link, struct copy, link)->core;
        for (size_t i = 0; i < core->peer_count; i++) {
            if (core->peers[i].node == peer) {
                /* As after a restart of this node. */
                core->peers[i] = (struct leaderless_peer){.node = peer};
            }
        }
    }
    copies_are_busy(copies);
}
