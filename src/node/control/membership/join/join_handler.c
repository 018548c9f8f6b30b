/* Handles join requests at a member, and invitations by the operator (join_handler.h). Variables
 * call a pending join request a `wish`. A nonce identifies a node's data directory. */
#include "node/control/membership/join/join_handler.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "core/cluster/map_codec.h"
#include "core/cluster/planner/last_replica.h"
#include "core/cluster/zones.h"
#include "db/map_buf.h"
#include "node/context/causal.h"
#include "node/context/context.h"
#include "node/control/disaster/excluded_nodes.h"
#include "node/control/membership/advertise.h"
#include "node/control/membership/join/invite.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/map_fork.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/policy.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"
#include "node/links/join_message.h"
#include "node/links/nonmembers.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/links/upgrade.h"
#include "node/raft/liveness.h"
#include "node/router/map/map_change.h"

#include <stdio.h>

/* A pending or recently refused request of one data directory. */
struct pending_join {
    struct control *control; /* Borrowed. */
    uint64_t nonce;          /* 0 = this entry is free. */
    struct cluster_address address;
    struct map_change change;
    bool is_under_way;
    bool replaces_leaver; /* The change replaces a removing member only to get its address. */
    bool was_retried;
    uint64_t until_ms;  /* After a refusal: the refusal is repeated until then. */
    uint64_t probed_ms; /* When the member at the same address was probed. */
    struct join_answer answer;
};

struct join_handler {
    struct pending_join wishes[JOIN_HANDLER_WISHES_MAX];
    struct list invitations;
};

void join_handler_init(struct control *control)
{
    control->membership->hosting = heap_alloc(sizeof *control->membership->hosting);
    list_init(&control->membership->hosting->invitations);
}

/* ---- invitations ---- */

/* Cancels the queued PEER_WHO. A node that started at the address later would take it for an
 * invitation, and join although that is no longer wanted, or wanted as a replacement. */
static void stop_asking(struct node_invitation *invitation)
{
    struct cluster_address address;
    if (invitation->control != NULL &&
        cluster_address_set(&address, bytes_of_text(invitation->address)) == Q_OK) {
        nonmembers_cancel_send(invitation->control->links, &address, PEER_WHO);
    }
    invitation->control = NULL;
    list_remove(&invitation->link);
}

static void finish_invitation(struct node_invitation *invitation,
                              int result,
                              node_id id,
                              const char *text)
{
    stop_asking(invitation);
    invitation->result = result;
    invitation->id = id;
    (void)snprintf(invitation->text, sizeof invitation->text, "%s", text);
    invitation->done(invitation);
}

static struct node_invitation *invitation_at(const struct control *control,
                                             const struct cluster_address *address)
{
    const struct list *all = &control->membership->hosting->invitations;
    for (struct list *link = all->next; link != all; link = link->next) {
        struct node_invitation *invitation = LIST_ITEM(link, struct node_invitation, link);
        if (strcmp(invitation->address, address->text) == 0) {
            return invitation;
        }
    }
    return NULL;
}

void node_invite(struct control *control, struct node_invitation *invitation, const char *address)
{
    Q_CHECK(invitation->done != NULL);
    control->ctx->now_ms = control->ctx->env->monotonic_ms(control->ctx->env->context);
    list_init(&invitation->link);
    invitation->control = NULL;
    struct cluster_address checked;
    if (cluster_address_set(&checked, bytes_of_text(address)) != Q_OK) {
        finish_invitation(invitation, Q_EINVAL, NODE_NONE, "the address must be HOST:PORT");
        return;
    }
    if (!control->ctx->booted) {
        finish_invitation(
            invitation, Q_EUNAVAILABLE, NODE_NONE,
            "this node does not know its cluster yet, nothing was done; /status says what it "
            "waits for");
        return;
    }
    if (invitation_at(control, &checked) != NULL) {
        finish_invitation(invitation, Q_EINVAL, NODE_NONE, "that node is being invited already");
        return;
    }
    (void)snprintf(invitation->address, sizeof invitation->address, "%s", checked.text);
    invitation->control = control;
    invitation->ask_at_ms = control->ctx->now_ms;
    invitation->until_ms = control->ctx->now_ms + NODE_INVITE_MS;
    list_append(&control->membership->hosting->invitations, &invitation->link);
}

bool node_is_inviting(const struct control *control, const char *address)
{
    struct cluster_address checked;
    return cluster_address_set(&checked, bytes_of_text(address)) == Q_OK &&
           invitation_at(control, &checked) != NULL;
}

void node_invite_cancel(struct node_invitation *invitation)
{
    if (invitation->link.next != NULL) {
        stop_asking(invitation);
    }
}

static void ask_who(struct control *control, const struct node_invitation *invitation)
{
    struct cluster_address to;
    const struct cluster_address self = membership_own_address(control->ctx);
    const int err = cluster_address_set(&to, bytes_of_text(invitation->address));
    Q_CHECK(err == Q_OK);
    uint8_t body[2 * WHO_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    map_write_address(&w, &self);
    map_write_address(&w, &to);
    Q_CHECK(!w.failed);
    nonmembers_send(control->links, &to, PEER_WHO, bytes_of(body, writer_size(&w)));
}

/* Handles an invited node whose own address differs from the one that the operator typed, such as a
 * host name. */
static void follow_alias(struct control *control, const struct join_request *asked)
{
    struct node_invitation *invitation = invitation_at(control, &asked->alias);
    if (invitation != NULL) {
        nonmembers_cancel_send(control->links, &asked->alias, PEER_WHO);
        memcpy(invitation->address, asked->node.peer.text, sizeof invitation->address);
    }
}

/* Returns the member that fulfils the invitation: it has the address, is not leaving, and replaces
 * the right node. */
static const struct cluster_node *newcomer_at(const struct node_context *ctx,
                                              const struct node_invitation *invitation)
{
    const struct cluster_map *map = ctx->view.map;
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        if (strcmp(member->peer.text, invitation->address) == 0 &&
            member->state != CLUSTER_NODE_REMOVING && member->id != invitation->replaces &&
            member->replaces == invitation->replaces) {
            return member;
        }
    }
    return NULL;
}

/* Waits for the member that already has the address to answer. It may have lost its data directory,
 * so that an empty node waits there. */
static void await_answer(struct control *control, struct node_invitation *invitation, node_id id)
{
    const uint64_t now_ms = control->ctx->now_ms;
    const uint64_t waited_ms = now_ms + NODE_INVITE_MS - invitation->until_ms;
    if (links_silent_ms(control->links, id) <= waited_ms) {
        finish_invitation(invitation, Q_OK, id, "");
    } else if (waited_ms >= NODE_INVITE_MS / 2) {
        char text[sizeof invitation->text];
        (void)snprintf(text, sizeof text,
                       "nothing was added: node %u has that address, and does not answer. If its "
                       "data directory is lost, run quorate member replace %u %s",
                       id, id, invitation->address);
        finish_invitation(invitation, Q_EINVAL, NODE_NONE, text);
    } else if (now_ms >= invitation->ask_at_ms) {
        invitation->ask_at_ms = now_ms + INVITE_ASK_EVERY_MS;
        liveness_probe(control->groups, id);
        if (cluster_map_node(control->ctx->view.map, id)->state == CLUSTER_NODE_JOINING) {
            /* The member may have restarted before it got the map, and then knows nobody to ask for
             * it. */
            ask_who(control, invitation);
        }
    }
}

static void tick_invitation(struct control *control, struct node_invitation *invitation)
{
    const struct cluster_node *member = newcomer_at(control->ctx, invitation);
    if (member != NULL && invitation->needs_answer && !invitation->has_asked_who) {
        await_answer(control, invitation, member->id);
    } else if (member != NULL) {
        finish_invitation(invitation, Q_OK, member->id, "");
    } else if (map_fork_has_member(control, invitation->address)) {
        finish_invitation(invitation, Q_EINVAL, NODE_NONE, MAP_FORK_REFUSAL);
    } else if (control->ctx->now_ms >= invitation->until_ms) {
        char text[JOIN_TEXT_MAX];
        (void)snprintf(text, sizeof text,
                       "nobody at %s asked to join within %u s: start quorate serve --join %s "
                       "there, or --await-invite, on an empty data directory, and look whether the "
                       "two nodes can reach each other's peer addresses",
                       invitation->address, NODE_INVITE_MS / 1000, control->ctx->options.self);
        finish_invitation(invitation, Q_EUNAVAILABLE, NODE_NONE, text);
    } else if (control->ctx->now_ms >= invitation->ask_at_ms) {
        invitation->ask_at_ms = control->ctx->now_ms + INVITE_ASK_EVERY_MS;
        invitation->has_asked_who = true;
        ask_who(control, invitation);
    }
}

/* ---- join requests ---- */

static void send_answer(struct pending_join *wish)
{
    uint8_t body[JOIN_ANSWER_MAX];
    struct writer w = writer_of(body, sizeof body);
    join_answer_write(&w, &wish->answer);
    Q_CHECK(!w.failed);
    nonmembers_send(wish->control->links, &wish->address, PEER_JOIN_ANSWER,
                    bytes_of(body, writer_size(&w)));
}

static void answer_with(struct pending_join *wish, const char *text)
{
    wish->answer.nonce = wish->nonce;
    (void)snprintf(wish->answer.text, sizeof wish->answer.text, "%s", text);
    send_answer(wish);
}

static void refuse_join(struct pending_join *wish, int result, const char *text)
{
    struct control *control = wish->control;
    wish->until_ms = control->ctx->now_ms + JOIN_HANDLER_REFUSAL_MS;
    log_event(LOG_WARN, "join_refused", "address=\"%s\" reason=\"%s\"", wish->address.text, text);
    answer_with(wish, text);
    struct node_invitation *invitation = invitation_at(control, &wish->address);
    if (invitation != NULL && result == Q_EINVAL) {
        finish_invitation(invitation, result, NODE_NONE, text);
    }
}

static void changed(struct map_change *change)
{
    struct pending_join *wish = change->owner;
    wish->is_under_way = false;
    if (change->result == Q_OK || change->result == Q_ESTALE) {
        wish->nonce = 0; /* The node asks again, and the newer map then decides. */
        return;
    }
    if (change->result == Q_EINVAL && wish->replaces_leaver && !wish->was_retried) {
        /* The member may have left first, and then the node's next request is a plain join. Another
         * probe gives this node's map the time to show that. */
        wish->was_retried = true;
        wish->probed_ms = 0;
        return;
    }
    refuse_join(wish, change->result, change->text);
}

/* Returns the entry for that directory, allocating a free one if needed; NULL if all are in use. */
static struct pending_join *get_wish(struct control *control, const struct cluster_node *asked)
{
    struct pending_join *found = NULL;
    for (size_t i = 0; i < JOIN_HANDLER_WISHES_MAX; i++) {
        struct pending_join *wish = &control->membership->hosting->wishes[i];
        if (wish->nonce == asked->nonce) {
            return wish;
        }
        const bool is_free =
            wish->nonce == 0 || (!wish->is_under_way && wish->until_ms <= control->ctx->now_ms);
        found = is_free && found == NULL ? wish : found;
    }
    if (found != NULL) {
        *found = (struct pending_join){.control = control, .nonce = asked->nonce};
    }
    return found;
}

/* Returns true, with its entry, if the request can be handled now. Repeats a recent refusal. */
static bool open_join(struct control *control,
                      const struct cluster_node *asked,
                      struct pending_join **out_wish)
{
    struct pending_join *wish = get_wish(control, asked);
    if (wish == NULL || wish->is_under_way) {
        return false;
    }
    wish->address = asked->peer;
    if (control->ctx->now_ms < wish->until_ms) {
        send_answer(wish);
        return false;
    }
    wish->replaces_leaver = false;
    *out_wish = wish;
    return true;
}

static void propose_change(struct pending_join *wish, const struct cluster_command *command)
{
    wish->is_under_way = true;
    wish->change.done = changed;
    wish->change.owner = wish;
    router_change_map(wish->control->router, &wish->change, command, 0);
}

/* How recently a member must have been heard to count as alive. Shorter if silent peers are pinged
 * periodically. */
static uint32_t alive_ms(const struct node_context *ctx)
{
    return ctx->options.watch_ms > 0 ? JOIN_HANDLER_WATCHED_MS : HOSTING_ALIVE_MS;
}

/* Whether member `id`, whose address the joining node has, is certainly gone. Silence alone is not
 * enough, because in a large cluster two nodes may exchange nothing for a while. So the member is
 * probed. */
static bool is_vacant(struct control *control, struct pending_join *wish, node_id id)
{
    const uint64_t silent_ms = links_silent_ms(control->links, id);
    const bool is_recent = silent_ms < alive_ms(control->ctx);
    const bool has_answered =
        wish->probed_ms != 0 && silent_ms < control->ctx->now_ms - wish->probed_ms;
    /* A node that learns of its removal restarts empty at once, so its old self was heard recently.
     * That request waits instead of being refused. */
    if (is_recent && (has_answered || !wish->replaces_leaver)) {
        char text[JOIN_TEXT_MAX];
        (void)snprintf(text, sizeof text,
                       "%s is the address of node %u, which was heard of less than %u s ago: if it "
                       "still runs elsewhere, give this node an address of its own, or stop the "
                       "other one",
                       wish->address.text, id, alive_ms(control->ctx) / 1000);
        refuse_join(wish, Q_EINVAL, text);
        return false;
    }
    if (wish->probed_ms == 0 ||
        control->ctx->now_ms - wish->probed_ms > 3 * JOIN_HANDLER_PROBE_MS) {
        advertise_ask(control, links_peer(control->links, id));
        wish->probed_ms = control->ctx->now_ms;
    }
    return !is_recent && control->ctx->now_ms - wish->probed_ms >= JOIN_HANDLER_PROBE_MS;
}

/* Whether the member at that address is a placeholder for a node that was absent at the founding,
 * so that this directory can take it over. */
static bool may_take_seat(const struct cluster_node *holder, const struct join_request *asked)
{
    return holder != NULL && holder->nonce == cluster_vacant_nonce(holder->id) &&
           holder->state != CLUSTER_NODE_REMOVING && asked->node.first_cell == 0;
}

static void on_displaced(struct map_change *change)
{
    struct pending_join *wish = change->owner;
    if (change->result == Q_EINVAL) {
        changed(change);
        return;
    }
    wish->is_under_way = false;
    wish->nonce = 0; /* The node asks again. */
}

/* An empty node at a member's address replaces that member as soon as it has answered a probe
 * there. Returns false if the member itself answers, or the cluster has no such policy. */
static bool displace_member(struct pending_join *wish,
                            const struct cluster_node *holder,
                            const struct join_request *asked)
{
    struct control *control = wish->control;
    const enum displacement verdict =
        asked->node.first_cell == 0 ? policy_displacement(control, holder) : DISPLACEMENT_NONE;
    if (verdict == DISPLACEMENT_NONE) {
        return false;
    }
    if (verdict == DISPLACEMENT_PENDING) {
        wish->nonce = 0; /* The node asks again. */
        return true;
    }
    if (policy_waiting_text(control)[0] != '\0') {
        answer_with(wish, policy_waiting_text(control));
    }
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_DISPLACE,
                                            .old = holder->id,
                                            .made_for = holder->changed,
                                            .node = asked->node};
    wish->is_under_way = true;
    wish->change.done = on_displaced;
    wish->change.owner = wish;
    router_change_map(control->router, &wish->change, &command, JOIN_HANDLER_DISPLACE_MS);
    return true;
}

/* The node answers an invitation that has failed or ended. That may have been for a replacement, so
 * the node must not join as one more member. A new invitation takes effect at once. */
static void turn_away_late_guest(struct pending_join *wish)
{
    answer_with(wish,
                "its invitation has ended; repeat quorate member add or quorate member replace");
    wish->nonce = 0;
}

/* Handles the join request of a non-member. */
static void let_in(struct control *control, const struct join_request *asked)
{
    struct pending_join *wish = NULL;
    if (!open_join(control, &asked->node, &wish)) {
        return;
    }
    const struct cluster_map *map = control->ctx->view.map;
    const struct node_invitation *invitation = invitation_at(control, &asked->node.peer);
    const struct cluster_node *holder =
        cluster_map_node_by_peer(map, cluster_address_bytes(&asked->node.peer));
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_JOIN, .made_for = map->version, .node = asked->node};
    const struct cluster_node *old = asked->lost_disk ? holder : NULL;
    if (invitation != NULL && invitation->replaces != NODE_NONE) {
        old = cluster_map_node(map, invitation->replaces);
    }
    if ((old == NULL || old == holder) && may_take_seat(holder, asked)) {
        command.kind = CLUSTER_COMMAND_UPDATE;
        command.made_for = holder->changed;
        command.node.id = holder->id;
        propose_change(wish, &command);
        return;
    }
    if (old != NULL && old == holder && displace_member(wish, holder, asked)) {
        return;
    }
    if (old != NULL) {
        command.kind = CLUSTER_COMMAND_REPLACE;
        command.old = old->id;
        command.made_for = old->changed;
        wish->replaces_leaver = old->state == CLUSTER_NODE_REMOVING &&
                                (invitation == NULL || invitation->replaces == NODE_NONE);
    }
    /* The policy of a profile whose nodes join by their lists invites nodes by itself
     * (compat/common/node/reservation.h). */
    const bool expects_guests = control->ctx->options.joins_formed && control->policy != NULL;
    if (old == NULL && invitation == NULL && asked->alias.text[0] != '\0' && !expects_guests) {
        turn_away_late_guest(wish);
        return;
    }
    const bool is_early = control->ctx->options.joins_need_users && map->user_count == 0;
    const bool lacks_invitation = invitation == NULL && control->ctx->options.invited_only;
    /* A removed node is out of the view once it has no replica, even if the map still lists it. */
    if (old == NULL ? is_early || lacks_invitation
                    : lacks_invitation && wish->replaces_leaver &&
                          !cluster_node_has_leaderless_replica(map, old->id)) {
        wish->nonce = 0; /* The node keeps asking, and may be admitted later. */
        return;
    }
    if (old == NULL || old != holder || is_vacant(control, wish, old->id)) {
        propose_change(wish, &command);
    }
}

/* Updates the address or zone of a member. */
static void move_member(struct control *control,
                        const struct cluster_node *member,
                        const struct join_request *asked)
{
    struct pending_join *wish = NULL;
    if (!open_join(control, &asked->node, &wish)) {
        return;
    }
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_UPDATE, .made_for = member->changed, .node = *member};
    command.node.peer = asked->node.peer;
    /* --span-zones may refuse or delay the zone, so a new address goes first, by itself. */
    const struct cluster_map *map = control->ctx->view.map;
    if (cluster_address_compare(&member->peer, &asked->node.peer) == 0 ||
        !zones_rule_is_required(map, &map->root)) {
        command.node.zone = asked->node.zone;
    }
    propose_change(wish, &command);
}

static bool is_at_its_place(const struct cluster_node *member, const struct cluster_node *asked)
{
    return cluster_address_compare(&member->peer, &asked->peer) == 0 &&
           strcmp(member->zone.text, asked->zone.text) == 0;
}

/* Sends a new member its id and the map. It repeats its join request until it gets them. */
static void send_invitation(struct control *control, const struct cluster_node *member)
{
    struct buf *out = links_send_begin(control->links, member->id, PEER_INVITE);
    if (out == NULL) {
        return;
    }
    struct writer w = writer_of(buf_reserve(out, INVITE_HEADER_SIZE), INVITE_HEADER_SIZE);
    const struct join_invitation invitation = {.id = member->id, .nonce = member->nonce};
    join_invitation_write(&w, &invitation);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    map_append(out, control->ctx->view.map, 0);
    links_send_end(control->links, member->id);
}

/* Sends the map to a node that was removed while it was away, so that it learns of that. */
static void bid_farewell(struct control *control, const struct join_request *asked)
{
    struct buf map = {0};
    map_append(&map, control->ctx->view.map, 0);
    nonmembers_send(control->links, &asked->node.peer, PEER_MAP, buf_bytes(&map));
    buf_deinit(&map);
}

static void refuse_version(struct control *control,
                           const struct join_request *asked,
                           uint16_t required)
{
    struct pending_join *wish = NULL;
    if (!open_join(control, &asked->node, &wish)) {
        return;
    }
    char text[JOIN_TEXT_MAX];
    (void)snprintf(text, sizeof text,
                   "the cluster is finalized at version %u, which the program at %s does not "
                   "support: start it with the release that the members run",
                   required, wish->address.text);
    refuse_join(wish, Q_EINVAL, text);
}

/* Of a sender whose directory the map does not have. */
static bool has_left(const struct cluster_map *map, node_id from)
{
    return cluster_map_is_gone(map, CLUSTER_GONE_NODE, from) ||
           cluster_node_is_lost(cluster_map_node(map, from));
}

/* Whether the sender was admitted and removed before its invitation arrived. The map tells it so,
 * and it restarts with a new nonce. Without starts_over, it gets a refusal that an operator acts
 * on. */
static bool must_rejoin(const struct node_context *ctx, const struct join_request *asked)
{
    return ctx->options.starts_over &&
           cluster_node_left_with(ctx->view.map, asked->node.nonce) != NODE_NONE;
}

void join_handler_receive(struct control *control,
                          node_id from,
                          uint64_t cluster_id,
                          const struct peer_header *header,
                          struct reader *r)
{
    struct join_request asked = {0};
    join_request_read(r, &asked);
    if (!r->failed && !control->ctx->booted && asked.is_member) {
        joining_refer(control, cluster_id, &asked.node.peer);
    } else if (!r->failed && asked.is_member &&
               causal_descends_from(node_cluster_id(control->ctx), cluster_id)) {
        const struct known_cluster former = {cluster_id, asked.node.peer};
        excluded_nodes_dismiss(control, from, asked.node.nonce, &former, false);
    }
    /* A node that asks to join belongs to no cluster yet, and has no id. */
    const bool is_in_place = asked.is_member ? cluster_id == node_cluster_id(control->ctx)
                                             : cluster_id == 0 && from == NODE_NONE;
    if (r->failed || !control->ctx->booted || !is_in_place) {
        return;
    }
    const uint16_t required = upgrade_required_version(control->links);
    if (header->cluster_version < required) {
        refuse_version(control, &asked, required);
        return;
    }
    const struct cluster_map *map = control->ctx->view.map;
    const struct cluster_node *member = cluster_map_node_by_nonce(map, asked.node.nonce);
    follow_alias(control, &asked);
    if (member != NULL && member->id == from && links_peer(control->links, from) != NULL) {
        peers_redirect(control->links, links_peer(control->links, from), &asked.node.peer,
                       header->from_incarnation);
    }
    if (member != NULL && !is_at_its_place(member, &asked.node)) {
        move_member(control, member, &asked);
    } else if (member != NULL && !asked.is_member) {
        send_invitation(control, member);
    } else if (member == NULL && !asked.is_member && must_rejoin(control->ctx, &asked)) {
        bid_farewell(control, &asked);
    } else if (member == NULL && !asked.is_member) {
        let_in(control, &asked);
    } else if (member == NULL && map_fork_is_possible(control, header)) {
        /* In another epoch the sender may have been given an id that this map has never had. */
        bid_farewell(control, &asked);
        if (!nonmembers_has_unsent(control->links, &asked.node.peer)) {
            map_fork_check(control, &asked.node.peer);
        }
    } else if (member == NULL && has_left(map, from)) {
        bid_farewell(control, &asked);
    }
}

/* ---- time ---- */

void join_handler_tick(struct control *control)
{
    struct list *all = &control->membership->hosting->invitations;
    struct list *link = all->next;
    while (link != all) {
        struct node_invitation *invitation = LIST_ITEM(link, struct node_invitation, link);
        link = link->next;
        tick_invitation(control, invitation);
    }
}

uint64_t join_handler_deadline(const struct control *control)
{
    uint64_t at = UINT64_MAX;
    const struct list *all = &control->membership->hosting->invitations;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct node_invitation *invitation = LIST_ITEM(link, struct node_invitation, link);
        at = invitation->ask_at_ms < at ? invitation->ask_at_ms : at;
        at = invitation->until_ms < at ? invitation->until_ms : at;
    }
    return at;
}

void join_handler_stop(struct control *control)
{
    for (size_t i = 0; i < JOIN_HANDLER_WISHES_MAX; i++) {
        router_change_map_cancel(control->router, &control->membership->hosting->wishes[i].change);
    }
    struct list *link = list_first(&control->membership->hosting->invitations);
    while (link != NULL) {
        finish_invitation(LIST_ITEM(link, struct node_invitation, link), Q_EUNAVAILABLE, NODE_NONE,
                          "this node is stopping");
        link = list_first(&control->membership->hosting->invitations);
    }
    heap_free(control->membership->hosting);
}
