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

/* Whether this node hears a majority of the map's voters; if its process is the only voter, any
 * other process. Asks those that are silent, because idle nodes may have nothing to say. */
static bool check_contact(struct copies *copies)
{
    const struct node_context *ctx = copies->ctx;
    const struct cluster_members *voters = &ctx->view.map->root.replicas;
    size_t heard = 0;
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        const node_id id = links_peer_at(copies->links, i)->id;
        if (is_local(ctx, id) || !(is_only_voter(ctx) || cluster_members_have(voters, id))) {
            continue;
        }
        heard += peer_is_live(copies->links, id);
        if (links_silent_ms(copies->links, id) >= ctx->options.election_min_ms) {
            liveness_ask(copies->groups, id);
        }
    }
    const size_t own = cluster_members_have_process(ctx->view.map, voters, ctx->self);
    return heard > 0 && 2 * (heard + own) > voters->count;
}

static bool is_suspect(const struct copies *copies, const struct peer *peer)
{
    return peer->leaderless->shares_shard && !peer_is_stopped(peer) &&
           links_silent_ms(copies->links, peer->id) >= copies->ctx->options.election_max_ms;
}

void lost_replicas_watch(struct copies *copies, uint64_t interval_ms)
{
    bool is_checked = false;
    bool has_contact = false;
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        const struct peer *peer = links_peer_at(copies->links, i);
        if (!is_suspect(copies, peer)) {
            peer->leaderless->confirmed_silence_ms = 0;
        } else if (peer->leaderless->confirmed_silence_ms < node_dead_after_ms(copies->ctx) / 2) {
            has_contact = is_checked ? has_contact : check_contact(copies);
            is_checked = true;
            peer->leaderless->confirmed_silence_ms += has_contact ? interval_ms : 0;
        }
    }
}

static bool is_death_confirmed(const struct node_context *ctx,
                               const struct peer *peer,
                               const struct cluster_node *member)
{
    /* The only voter may have no other process to hear. It trusts the operator, unless the node
     * still answered after its removal had begun. */
    return peer_is_stopped(peer) ||
           peer->leaderless->confirmed_silence_ms >= node_dead_after_ms(ctx) / 2 ||
           (is_only_voter(ctx) && peer->map_version < member->changed);
}

bool lost_replicas_have(const struct copies *copies, node_id id)
{
    const struct cluster_node *member = cluster_map_node(copies->ctx->view.map, id);
    if (member == NULL || cluster_node_is_lost(member)) {
        return true;
    }
    const struct peer *peer = links_peer(copies->links, id);
    return member->state == CLUSTER_NODE_REMOVING && peer_is_dead(copies->links, id) &&
           (peer == NULL || is_death_confirmed(copies->ctx, peer, member));
}
