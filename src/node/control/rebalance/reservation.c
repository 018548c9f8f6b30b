#include "node/control/rebalance/reservation.h"

#include "base/check.h"
#include "base/err.h"
#include "node/context/context.h"
#include "node/control/health/sight.h"
#include "node/links/join_message.h"
#include "node/links/peers.h"
#include "node/links/strangers.h"

/* For the newer map to arrive, or after a try that came to nothing. */
#define AGAIN_MS 200
/* A node that was let in has normally heard so by then. */
#define JOINED_MS 1000

static void answered(struct map_change *change)
{
    struct reservation *reservation = change->owner;
    reservation->is_asking = false;
}

static void ask(struct node *node,
                struct reservation *reservation,
                const struct cluster_command *command)
{
    reservation->is_asking = true;
    reservation->again_ms = node->now_ms + AGAIN_MS;
    reservation->change = (struct map_change){.done = answered, .owner = reservation};
    node_change_map(node, &reservation->change, command, 0);
}

node_id node_reserve(struct node *node, struct reservation *reservation, const char *address)
{
    const struct cluster_map *map = node->view.map;
    const struct cluster_node *member = cluster_map_node_by_peer(map, bytes_of_text(address));
    /* Another node joined first and got the id for which the nonce was chosen. */
    const bool is_misnumbered = member != NULL && member->nonce == reservation->nonce &&
                                member->nonce != cluster_vacant_nonce(member->id);
    if (member != NULL && !is_misnumbered) {
        return member->state != CLUSTER_NODE_REMOVING ? member->id : NODE_NONE;
    }
    if (reservation->is_asking || node->now_ms < reservation->again_ms ||
        !node_has_version(node, CLUSTER_VERSION_2)) {
        return NODE_NONE;
    }
    if (is_misnumbered) {
        ask(node, reservation,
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
        ask(node, reservation, &command);
    }
    return NODE_NONE;
}

void node_reserve_cancel(struct node *node, struct reservation *reservation)
{
    node_change_map_cancel(node, &reservation->change);
}

uint64_t node_member_age_ms(const struct node *node, node_id id)
{
    const struct peer *peer = node_peer(node, id);
    return peer != NULL ? node->now_ms - peer->known_at_ms : 0;
}

static void invite(struct node *node, struct peer *peer)
{
    struct cluster_address self;
    const int err = cluster_address_set(&self, bytes_of_text(node->options.self));
    uint8_t body[WHO_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    join_who_write(&w, &self);
    Q_CHECK(err == Q_OK && !w.failed);
    peer->invite_at_ms = node->now_ms + INVITE_ASK_EVERY_MS;
    strangers_tell(node, &peer->address, PEER_WHO, bytes_of(body, writer_size(&w)));
}

/* A node that was added without a list knows nobody when it restarts with an empty directory. It
 * accepts connections at its member's address, and stays silent until it is invited. */
static bool may_be_waiting(const struct node *node, const struct cluster_node *member)
{
    if (member->state == CLUSTER_NODE_JOINING) {
        /* One that was let in may have lost its only contact before it heard so. */
        return member->nonce == cluster_vacant_nonce(member->id) ||
               node_member_age_ms(node, member->id) >= JOINED_MS;
    }
    /* Only the map's leader asks every member for signs of life, so only its silence tells. */
    return node->options.invited_only && member->state == CLUSTER_NODE_NORMAL &&
           node_group_leader(node, CLUSTER_GROUP_ROOT) == node->self &&
           node_silent_ms(node, member->id) >= HOSTING_ALIVE_MS;
}

void reservation_turn(struct node *node)
{
    const struct cluster_map *map = node->view.map;
    for (size_t i = 0; node->booted && node->options.joins_formed && i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        if (!may_be_waiting(node, member)) {
            continue;
        }
        struct peer *peer = node_peer(node, member->id);
        if (peer != NULL && peer->connected && node->now_ms >= peer->invite_at_ms) {
            invite(node, peer);
        }
    }
}
