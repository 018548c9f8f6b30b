#include "node/leaderless/rounds/replica_choice.h"

#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/raft/groups.h"
#include "node/router/node_request.h"

enum rank { RANK_NONE, RANK_SILENT, RANK_BEHIND, RANK_READY };

void copies_watch_replicas(struct copies *copies,
                           replica_is_behind_fn is_behind,
                           const void *context)
{
    copies->is_behind = is_behind;
    copies->is_behind_context = context;
}

static enum rank rank_of(const struct copies *copies, group_id group, const struct holder *holder)
{
    if (!holder->is_live || !holder->is_now || holder->node == copies->ctx->self) {
        return RANK_NONE;
    }
    const struct peer *peer = links_peer(copies->links, holder->node);
    if (!peer_answers(copies->ctx, peer) || peer->stopping == peer->incarnation) {
        return RANK_SILENT;
    }
    const bool is_behind =
        copies->is_behind != NULL && copies->is_behind(copies->is_behind_context, group, peer->id);
    return is_behind ? RANK_BEHIND : RANK_READY;
}

node_id copies_choose_replica(const struct copies *copies, struct node_request *request)
{
    const struct holders holders = copy_holders(copies, request->group);
    const size_t first = (size_t)copies->ctx->self + request->group + request->attempts;
    /* A replica that is behind may be the only one that can serve. */
    const enum rank enough = request->attempts < holders.count ? RANK_READY : RANK_BEHIND;
    enum rank best = RANK_NONE;
    node_id chosen = NODE_NONE;
    for (size_t i = 0; i < holders.count && best < enough; i++) {
        const struct holder *holder = &holders.members[(first + i) % holders.count];
        const enum rank rank = rank_of(copies, request->group, holder);
        if (rank > best) {
            best = rank;
            chosen = holder->node;
        }
    }
    /* Nodes that share no shard do not talk, so a replica that was not heard may still answer. */
    const uint64_t salt = request->id + request->attempts++;
    return chosen != NODE_NONE ? chosen : groups_guess_leader(copies->groups, request->group, salt);
}
