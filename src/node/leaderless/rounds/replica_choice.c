#include "node/leaderless/rounds/replica_choice.h"

#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/leaderless/private.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/router/request/node_request.h"

enum rank { RANK_NONE, RANK_SILENT, RANK_UNHEARD, RANK_BEHIND, RANK_READY };

void leaderless_watch_replicas(struct leaderless_shards *shards,
                               replica_is_behind_fn is_behind,
                               const void *context)
{
    shards->is_behind = is_behind;
    shards->is_behind_context = context;
}

static enum rank rank_of(const struct leaderless_shards *shards,
                         group_id group,
                         const struct holder *holder)
{
    if (!holder->is_live || !holder->is_now || holder->is_guest ||
        holder->node == shards->ctx->self) {
        return RANK_NONE;
    }
    const struct peer *peer = links_peer(shards->links, holder->node);
    if (!peer_answers(shards->ctx, peer) || peer->stopping == peer->incarnation) {
        return RANK_SILENT;
    }
    const bool is_behind =
        shards->is_behind != NULL && shards->is_behind(shards->is_behind_context, group, peer->id);
    return is_behind ? RANK_BEHIND : RANK_READY;
}

node_id leaderless_choose_replica(const struct leaderless_shards *shards,
                                  struct node_request *request)
{
    if (request->only_to != NODE_NONE && request->attempts == 0) {
        request->attempts++;
        return request->only_to;
    }
    const struct holders holders = leaderless_holders(shards, request->group);
    const size_t first = (size_t)shards->ctx->self + request->group + request->attempts;
    /* A replica that is behind may be the only one that can serve. */
    const enum rank enough = request->attempts < holders.count ? RANK_READY : RANK_BEHIND;
    enum rank best = RANK_NONE;
    node_id chosen = NODE_NONE;
    for (size_t i = 0; i < holders.count && best < enough; i++) {
        const struct holder *holder = &holders.members[(first + i) % holders.count];
        const enum rank rank = rank_of(shards, request->group, holder);
        if (rank > best) {
            best = rank;
            chosen = holder->node;
        }
    }
    /* Nodes that share no shard do not talk, so a replica that was not heard may still answer. */
    const uint64_t salt = request->id + request->attempts++;
    return chosen != NODE_NONE ? chosen : groups_guess_leader(shards->groups, request->group, salt);
}

bool replica_set_has(const struct replica_set *set, node_id node)
{
    for (size_t i = 0; i < set->count; i++) {
        if (set->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

void replica_set_add(struct replica_set *set, node_id node)
{
    if (set->count < REPLICAS_MAX && !replica_set_has(set, node)) {
        set->nodes[set->count++] = node;
    }
}

node_id leaderless_choose_other_replica(const struct leaderless_shards *shards,
                                        group_id group,
                                        const struct replica_set *excluded,
                                        uint32_t patience_ms)
{
    const struct holders holders = leaderless_holders(shards, group);
    const size_t first = (size_t)shards->ctx->self + group;
    enum rank best = RANK_NONE;
    node_id chosen = NODE_NONE;
    for (size_t i = 0; i < holders.count; i++) {
        const struct holder *holder = &holders.members[(first + i) % holders.count];
        const struct peer *peer = links_peer(shards->links, holder->node);
        if (peer == NULL || !peer->connected || !holder->is_now || holder->is_guest ||
            replica_set_has(excluded, holder->node)) {
            continue;
        }
        const bool is_overdue =
            peer->asked_at_ms != 0 && shards->ctx->now_ms >= peer->asked_at_ms + patience_ms;
        const enum rank rank = is_overdue        ? RANK_SILENT
                               : holder->is_live ? rank_of(shards, group, holder)
                                                 : RANK_UNHEARD;
        if (rank > best) {
            best = rank;
            chosen = holder->node;
        }
    }
    return chosen;
}
