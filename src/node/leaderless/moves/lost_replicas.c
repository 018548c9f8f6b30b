#include "node/leaderless/moves/lost_replicas.h"

#include "core/cluster/epoch.h"
#include "core/cluster/processes.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/links/peers.h"
#include "node/raft/liveness.h"

static bool is_local(const struct node_context *ctx, node_id id)
{
    return cluster_same_process(ctx->view.map, id, ctx->self);
}

static bool is_only_voter(const struct node_context *ctx)
{
    const struct cluster_members *voters = &ctx->view.map->root.replicas;
    return voters->count == 1 && is_local(ctx, voters->nodes[0]);
}

/* Whether this node hears from a majority of the map group's voters or, if its process is the only
 * voter, from any other process. Probes silent voters, because idle nodes may have nothing to
 * send. */
static bool check_contact(struct leaderless_shards *shards)
{
    const struct node_context *ctx = shards->ctx;
    const struct cluster_members *voters = &ctx->view.map->root.replicas;
    size_t heard = 0;
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        const node_id id = links_peer_at(shards->links, i)->id;
        if (is_local(ctx, id) || !(is_only_voter(ctx) || cluster_members_have(voters, id))) {
            continue;
        }
        heard += peer_is_live(shards->links, id);
        if (links_silent_ms(shards->links, id) >= ctx->options.election_min_ms) {
            liveness_probe(shards->groups, id);
        }
    }
    const size_t own = cluster_members_have_process(ctx->view.map, voters, ctx->self);
    return heard > 0 && 2 * (heard + own) > voters->count;
}

static bool is_suspect(const struct leaderless_shards *shards, const struct peer *peer)
{
    return peer->leaderless->shares_shard && !peer_is_stopped(peer) &&
           links_silent_ms(shards->links, peer->id) >= shards->ctx->options.election_max_ms;
}

static bool is_silence_confirmed(const struct node_context *ctx, const struct peer *peer)
{
    return peer->leaderless->confirmed_silence_ms >= node_dead_after_ms(ctx) / 2;
}

void lost_replicas_watch(struct leaderless_shards *shards, uint64_t interval_ms)
{
    bool is_checked = false;
    bool has_contact = false;
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        const struct peer *peer = links_peer_at(shards->links, i);
        if (!is_suspect(shards, peer)) {
            peer->leaderless->confirmed_silence_ms = 0;
        } else if (!is_silence_confirmed(shards->ctx, peer)) {
            has_contact = is_checked ? has_contact : check_contact(shards);
            is_checked = true;
            peer->leaderless->confirmed_silence_ms += has_contact ? interval_ms : 0;
        }
    }
}

static bool is_death_confirmed(const struct node_context *ctx,
                               const struct peer *peer,
                               const struct cluster_node *member)
{
    /* A sole voter may have no other process to hear from. It trusts the operator, unless the node
     * still answered after its removal had begun. */
    return peer_is_stopped(peer) || is_silence_confirmed(ctx, peer) ||
           (is_only_voter(ctx) && peer->map_version < member->changed);
}

bool lost_replicas_have(const struct leaderless_shards *shards, node_id id)
{
    const struct cluster_node *member = cluster_map_node(shards->ctx->view.map, id);
    if (member == NULL || cluster_node_is_lost(member)) {
        return true;
    }
    const struct peer *peer = links_peer(shards->links, id);
    return member->state == CLUSTER_NODE_REMOVING && peer_is_dead(shards->links, id) &&
           (peer == NULL || is_death_confirmed(shards->ctx, peer, member));
}
