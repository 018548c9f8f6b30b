#include "compat/common/node/reservation.h"

#include "base/check.h"
#include "base/err.h"
#include "core/cluster/map_codec.h"
#include "node/context/context.h"
#include "node/control/health/local_status.h"
#include "node/control/state.h"
#include "node/links/join_message.h"
#include "node/links/nonmembers.h"
#include "node/links/peers.h"

/* Delay after a proposal, for the new map to arrive or before a retry. */
#define AGAIN_MS 200
/* An admitted node normally learns of its admission within this time. */
#define JOINED_MS 1000

static void on_change_done(struct map_change *change)
{
    struct reservation *reservation = change->owner;
    reservation->is_asking = false;
}

static void propose_change(struct control *control,
                           struct reservation *reservation,
                           const struct cluster_command *command)
{
    reservation->is_asking = true;
    reservation->again_ms = control->ctx->now_ms + AGAIN_MS;
    reservation->change = (struct map_change){.done = on_change_done, .owner = reservation};
    router_change_map(control->router, &reservation->change, command, 0);
}

node_id node_reserve(struct control *control, struct reservation *reservation, const char *address)
{
    const struct cluster_map *map = control->ctx->view.map;
    const struct cluster_node *member = cluster_map_node_by_peer(map, bytes_of_text(address));
    /* Another node joined first and got the id for which the nonce was chosen. */
    const bool is_misnumbered = member != NULL && member->nonce == reservation->nonce &&
                                member->nonce != cluster_vacant_nonce(member->id);
    if (member != NULL && !is_misnumbered) {
        return member->state != CLUSTER_NODE_REMOVING ? member->id : NODE_NONE;
    }
    if (reservation->is_asking || control->ctx->now_ms < reservation->again_ms ||
        !control->ctx->has_real_map) {
        return NODE_NONE;
    }
    if (is_misnumbered) {
        propose_change(
            control, reservation,
            &(struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                      .made_for = member->changed,
                                      .node = {.id = member->id, .state = CLUSTER_NODE_LEFT}});
        return NODE_NONE;
    }
    reservation->nonce = cluster_vacant_nonce(map->next_node);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_JOIN,
                                      .made_for = map->version,
                                      .node = {.nonce = reservation->nonce}};
    if (cluster_address_set(&command.node.peer, bytes_of_text(address)) == Q_OK) {
        propose_change(control, reservation, &command);
    }
    return NODE_NONE;
}

void node_reserve_cancel(struct control *control, struct reservation *reservation)
{
    router_change_map_cancel(control->router, &reservation->change);
}

uint64_t node_member_age_ms(const struct control *control, node_id id)
{
    const struct peer *peer = links_peer(control->links, id);
    return peer != NULL ? control->ctx->now_ms - peer->known_at_ms : 0;
}

static void send_invitation(struct control *control, struct peer *peer)
{
    struct cluster_address self;
    const int err = cluster_address_set(&self, bytes_of_text(control->ctx->options.self));
    uint8_t body[WHO_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    map_write_address(&w, &self);
    Q_CHECK(err == Q_OK && !w.failed);
    peer->control->invite_at_ms = control->ctx->now_ms + INVITE_ASK_EVERY_MS;
    nonmembers_send(control->links, &peer->address, PEER_WHO, bytes_of(body, writer_size(&w)));
}

/* A node that was added without a list knows nobody when it restarts with an empty directory. It
 * accepts connections at its member's address, and stays silent until it is invited. */
static bool may_be_waiting(const struct control *control, const struct cluster_node *member)
{
    if (member->state == CLUSTER_NODE_JOINING) {
        /* An admitted node may have lost its only contact before it learned of the admission. */
        return member->nonce == cluster_vacant_nonce(member->id) ||
               node_member_age_ms(control, member->id) >= JOINED_MS;
    }
    /* Only the leader of group 0 probes every member, so only there is a member's silence
     * meaningful. */
    return control->ctx->options.invited_only && member->state == CLUSTER_NODE_NORMAL &&
           node_group_leader(control, CLUSTER_GROUP_ROOT) == control->ctx->self &&
           links_silent_ms(control->links, member->id) >= HOSTING_ALIVE_MS;
}

void reservation_turn(struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    for (size_t i = 0;
         control->ctx->booted && control->ctx->options.joins_formed && i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        if (!may_be_waiting(control, member)) {
            continue;
        }
        struct peer *peer = links_peer(control->links, member->id);
        if (peer != NULL && peer->connected &&
            control->ctx->now_ms >= peer->control->invite_at_ms) {
            send_invitation(control, peer);
        }
    }
}
