#include "node/control/membership/join/joining.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/boot/boot.h"
#include "core/cluster/map_codec.h"
#include "core/cluster/version.h"
#include "core/cluster/zones.h"
#include "db/map_buf.h"
#include "node/context/causal.h"
#include "node/context/context.h"
#include "node/control/lifecycle/lifecycle.h"
#include "node/control/map/removal.h"
#include "node/control/membership/boot/founding_file.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/policy.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/nonmembers.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"

#include <stdio.h>

/* Most addresses from the options that are tried at a time, because there are few links for
 * nonmembers. */
#define LISTED_KNOCKS_MAX 4
/* Limits the traffic if the stored removals of several nodes name each other. */
#define REFER_EVERY_MS 200

/* ---- the join request ---- */

static const struct cluster_node *own_entry(const struct node_context *ctx)
{
    return cluster_map_node(ctx->view.map, ctx->self);
}

static void own_join_request(const struct node_context *ctx, struct join_request *out_wish)
{
    /* With `lost_disk`, an empty directory at an address that the map knows replaces that member,
     * if it no longer answers. That holds whether the node was told to join or to found a
     * cluster. */
    *out_wish = (struct join_request){.is_member = ctx->booted,
                                      .lost_disk = ctx->options.rejoin && !ctx->booted};
    out_wish->node.nonce = ctx->identity.nonce;
    out_wish->node.first_cell = ctx->options.first_cell;
    const int err = cluster_address_set(&out_wish->node.peer, bytes_of_text(ctx->options.self));
    const int zone_err = cluster_name_set(&out_wish->node.zone, bytes_of_text(ctx->options.zone));
    Q_CHECK(err == Q_OK && zone_err == Q_OK); /* node_start has validated both. */
    const struct cluster_node *self =
        ctx->booted ? cluster_map_node(ctx->view.map, ctx->self) : NULL;
    if (self != NULL && ctx->options.zone[0] == '\0') {
        out_wish->node.zone = self->zone;
    }
}

/* Writes the body of a PEER_JOIN, and returns its size. */
static size_t write_join_request(const struct join_request *wish, uint8_t body[JOIN_SIZE_MAX])
{
    struct writer w = writer_of(body, JOIN_SIZE_MAX);
    join_request_write(&w, wish);
    Q_CHECK(!w.failed);
    return writer_size(&w);
}

static void send_join_request(struct control *control,
                              const struct cluster_address *to,
                              const struct cluster_address *alias)
{
    struct join_request wish;
    own_join_request(control->ctx, &wish);
    if (alias != NULL) {
        wish.alias = *alias;
    }
    uint8_t body[JOIN_SIZE_MAX];
    nonmembers_send(control->links, to, PEER_JOIN, bytes_of(body, write_join_request(&wish, body)));
}

/* ---- before the node has an id ---- */

static void begin_asking(struct control *control)
{
    struct joining *joining = &control->membership->joining;
    joining->is_wanted = true;
    joining->ask_at_ms = control->ctx->now_ms;
    joining->log_at_ms = control->ctx->now_ms + BOOT_LOG_EVERY_MS;
}

int joining_start(struct control *control, char *error, size_t error_size)
{
    const struct node_options *options = &control->ctx->options;
    struct joining *joining = &control->membership->joining;
    for (size_t i = 0; i < options->contact_count; i++) {
        struct cluster_address *contact = &joining->contacts.addresses[i];
        if (cluster_address_set(contact, bytes_of_text(options->contacts[i])) != Q_OK) {
            (void)snprintf(error, error_size, "'%s' is not a HOST:PORT address",
                           options->contacts[i]);
            return Q_EINVAL;
        }
        if (strcmp(contact->text, options->self) == 0) {
            (void)snprintf(error, error_size,
                           "this node cannot join through itself (%s): name members of the "
                           "cluster",
                           options->self);
            return Q_EINVAL;
        }
        joining->contacts.count++;
        nonmembers_keep(control->links, contact);
    }
    begin_asking(control);
    return Q_OK;
}

void joining_lost_disk(struct control *control, const struct cluster_address *member)
{
    struct joining *joining = &control->membership->joining;
    struct cluster_list *contacts = &joining->contacts;
    const bool is_first = !joining->is_wanted;
    if (!control->ctx->options.rejoin || (!is_first && !joining->has_lost_disk) ||
        contacts->count == NODES_MAX) {
        return;
    }
    for (size_t i = 0; i < contacts->count; i++) {
        if (cluster_address_compare(&contacts->addresses[i], member) == 0) {
            return;
        }
    }
    contacts->addresses[contacts->count++] = *member;
    nonmembers_keep(control->links, member);
    if (is_first) {
        const char *reason = control->ctx->options.boots_by_majority
                                 ? "the cluster formed without it, or its disk was lost: it takes "
                                   "its vacant seat, or comes as a new node"
                             : control->ctx->options.joins_formed
                                 ? "the cluster exists already: it joins as a new node"
                                 : "its disk was lost: it comes back as a new node";
        log_event(LOG_WARN, "rejoining", "address=\"%s\" member=\"%s\" reason=\"%s\"",
                  control->ctx->options.self, member->text, reason);
        joining->has_lost_disk = true;
        begin_asking(control);
    }
}

void joining_ask_member(struct control *control, const struct cluster_address *member)
{
    if (control->membership->joining.is_wanted) {
        send_join_request(control, member, NULL);
    }
}

void joining_ask_as_member(struct control *control, const struct cluster_address *address)
{
    Q_CHECK(control->ctx->booted);
    send_join_request(control, address, NULL);
}

void joining_cancel(struct control *control)
{
    Q_CHECK(!control->ctx->booted);
    memset(&control->membership->joining, 0, sizeof control->membership->joining);
    nonmembers_forget(control->links);
}

static void ask_contact(struct control *control)
{
    struct joining *joining = &control->membership->joining;
    if (control->ctx->now_ms < joining->ask_at_ms) {
        return;
    }
    /* A founder that is late asks more often: it needs only one map change, and a shard may be
     * waiting for it. */
    const bool may_be_late = joining->has_lost_disk && control->ctx->options.boots_by_majority;
    joining->ask_at_ms =
        control->ctx->now_ms + (may_be_late ? BOOT_HELLO_EVERY_MS : JOIN_ASK_EVERY_MS);
    if (joining->contacts.count > 0) {
        const size_t place = joining->next++ % joining->contacts.count;
        send_join_request(control, &joining->contacts.addresses[place],
                          place == 0 ? &joining->alias : NULL);
    }
}

static void write_state(const struct control *control, char *out, size_t size)
{
    const struct joining *joining = &control->membership->joining;
    if (joining->answered_at_ms != 0 &&
        control->ctx->now_ms < joining->answered_at_ms + JOIN_ANSWER_KEEP_MS) {
        (void)snprintf(out, size, "not let into the cluster yet: %s", joining->answer.text);
        return;
    }
    if (joining->contacts.count == 0) {
        (void)snprintf(out, size,
                       "waiting to be invited: tell the cluster with quorate member add %s",
                       control->ctx->options.self);
        return;
    }
    size_t used = (size_t)snprintf(out, size, "waiting to be let into the cluster of");
    for (size_t i = 0; i < joining->contacts.count && used < size; i++) {
        used += (size_t)snprintf(out + used, size - used, "%s %s", i > 0 ? "," : "",
                                 joining->contacts.addresses[i].text);
    }
    if (used < size) {
        (void)snprintf(out + used, size - used,
                       ": its members must be able to reach this node at %s",
                       control->ctx->options.self);
    }
}

void joining_text(const struct control *control, char *out, size_t size)
{
    out[0] = '\0';
    if (!control->membership->joining.is_wanted) {
        return;
    }
    write_state(control, out, size);
    /* A rebuild of the map has its own advice, and needs no offline recovery. */
    if (control->membership->has_boot && boot_knows_existing(&control->membership->boot) &&
        strstr(out, MAP_REBUILD_WAITS) == NULL) {
        const size_t used = strlen(out);
        struct text text = text_of(out + used, size - used);
        text_word(&text, "; ");
        boot_explain_existing(&control->membership->boot, control->ctx->now_ms, &text);
    }
}

static void log_waiting(struct control *control)
{
    struct joining *joining = &control->membership->joining;
    if (control->ctx->now_ms >= joining->log_at_ms) {
        joining->log_at_ms = control->ctx->now_ms + BOOT_LOG_EVERY_MS;
        char text[BOOT_TEXT_SIZE_MAX];
        joining_text(control, text, sizeof text);
        log_event(LOG_WARN, "joining", "state=\"%s\"", text);
    }
}

void joining_note_refusal(struct control *control, const char *text)
{
    struct joining *joining = &control->membership->joining;
    if (strcmp(text, joining->answer.text) != 0) {
        joining->log_at_ms = control->ctx->now_ms;
    }
    (void)snprintf(joining->answer.text, sizeof joining->answer.text, "%s", text);
    joining->answered_at_ms = control->ctx->now_ms;
}

void joining_answered(struct control *control, struct reader *r)
{
    struct joining *joining = &control->membership->joining;
    struct join_answer answer;
    join_answer_read(r, &answer);
    if (r->failed || !joining->is_wanted || answer.nonce != control->ctx->identity.nonce) {
        return;
    }
    joining_note_refusal(control, answer.text);
}

bool joining_leaves_zone(const struct node_context *ctx)
{
    const struct cluster_node *self =
        ctx->options.zone[0] != '\0' && ctx->booted ? own_entry(ctx) : NULL;
    return self != NULL && self->zone.text[0] != '\0' &&
           strcmp(self->zone.text, ctx->options.zone) != 0;
}

static bool find_zone_refusal(const struct node_context *ctx, char out_reason[JOIN_TEXT_MAX])
{
    if (!joining_leaves_zone(ctx)) {
        return false;
    }
    struct join_request wish;
    own_join_request(ctx, &wish);
    struct text text = text_of(out_reason, JOIN_TEXT_MAX);
    return !zones_allow_change(ctx->view.map, own_entry(ctx), &wish.node.zone, &text);
}

bool joining_has_forbidden_zone(const struct node_context *ctx)
{
    char reason[JOIN_TEXT_MAX];
    return find_zone_refusal(ctx, reason);
}

void joining_refused_as_member(struct control *control, struct reader r)
{
    struct node_context *ctx = control->ctx;
    struct join_answer answer;
    join_answer_read(&r, &answer);
    char reason[JOIN_TEXT_MAX];
    if (!r.failed && answer.nonce == ctx->identity.nonce && find_zone_refusal(ctx, reason)) {
        node_fail(ctx, Q_EINVAL, "%s", reason);
    }
}

static void send_referral(struct control *control,
                          const struct cluster_address *asker,
                          const struct cluster_address *member)
{
    uint8_t body[WHO_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    map_write_address(&w, member);
    Q_CHECK(!w.failed);
    nonmembers_send(control->links, asker, PEER_WHO, bytes_of(body, writer_size(&w)));
}

bool joining_was_removed_from(const struct control *control, uint64_t cluster_id)
{
    const struct removal *removal = control->removal;
    return removal != NULL && (removal->cluster_id == cluster_id ||
                               causal_descends_from(removal->cluster_id, cluster_id));
}

void joining_refer(struct control *control,
                   uint64_t cluster_id,
                   const struct cluster_address *asker)
{
    struct joining *joining = &control->membership->joining;
    const struct removal *removal = control->removal;
    if (!joining_was_removed_from(control, cluster_id) || removal->member_count == 0 ||
        control->ctx->now_ms < joining->refer_at_ms) {
        return;
    }
    joining->refer_at_ms = control->ctx->now_ms + REFER_EVERY_MS;
    send_referral(control, asker,
                  &removal->members[joining->next_referral++ % removal->member_count]);
}

bool joining_refer_to_all(struct control *control, const struct cluster_address *asker)
{
    const struct removal *removal = control->removal;
    for (size_t i = 0; i < removal->member_count; i++) {
        send_referral(control, asker, &removal->members[i]);
        if (nonmembers_has_unsent(control->links, asker)) {
            return false;
        }
    }
    return true;
}

const struct cluster_address *joining_referral(const struct control *control)
{
    const struct joining *joining = &control->membership->joining;
    return control->ctx->now_ms < joining->referred_until_ms ? &joining->referral : NULL;
}

bool joining_is_former_member(const struct control *control,
                              uint64_t nonce,
                              const struct cluster_address *sender)
{
    const struct removal *removal = control->removal;
    if (removal == NULL || removal->nonce != nonce ||
        removal->member_count == REMOVAL_MEMBERS_MAX) {
        return false; /* A full list may omit members. */
    }
    for (size_t i = 0; i < removal->member_count; i++) {
        if (cluster_address_compare(&removal->members[i], sender) == 0) {
            return false;
        }
    }
    return true;
}

void joining_asked_who(struct control *control, uint64_t cluster_id, struct reader *r)
{
    struct joining *joining = &control->membership->joining;
    struct cluster_address member;
    struct cluster_address alias;
    join_who_read_with_alias(r, &member, &alias);
    if (r->failed || strcmp(member.text, control->ctx->options.self) == 0) {
        return;
    }
    if (control->ctx->booted) {
        const bool is_peer = peers_id_at(control->links, &member) != NODE_NONE;
        if (is_peer && alias.text[0] != '\0') {
            send_join_request(control, &member, &alias); /* This node is already a member. */
        } else if (!is_peer && (cluster_id == 0 || cluster_id == node_cluster_id(control->ctx))) {
            joining_ask_as_member(control, &member);
        }
        if (!is_peer && cluster_id == 0) {
            joining->referral = member;
            joining->referred_until_ms = control->ctx->now_ms + JOIN_REFERRAL_KEEP_MS;
        }
    }
    /* Only an operator's invitation has an alias. The other listed nodes may all have been removed,
     * and then nobody else tells this one that the cluster exists. */
    if (cluster_id != 0 && alias.text[0] != '\0' && !control->ctx->booted && !joining->is_wanted &&
        control->ctx->options.invited_only && membership_has_list(control)) {
        boot_driver_claimed(control, &(struct known_cluster){cluster_id, member});
    }
    if (cluster_id == 0 || !joining->is_wanted ||
        !(control->ctx->options.await_invite || joining->has_lost_disk)) {
        return;
    }
    /* Without an alias, the sender offers a seat in its map, which may predate this node's removal.
     * It repeats the offer while it sees that seat. A request after that would undo the removal. */
    if (alias.text[0] == '\0' && joining_was_removed_from(control, cluster_id)) {
        if (cluster_id != control->removal->cluster_id) {
            return; /* The sender was removed first, but has a quorum in its former cluster. */
        }
        if (!control->ctx->options.invited_only) {
            send_join_request(control, &member, NULL);
            return;
        }
    }
    joining->contacts.addresses[0] = member; /* The latest inviter wins: an operator may retry. */
    joining->contacts.count = 1;
    joining->alias = alias;
    joining->ask_at_ms = control->ctx->now_ms;
}

bool joining_has_joined(const struct control *control)
{
    return control->ctx->has_joined;
}

bool node_is_outside(const struct control *control)
{
    return control->membership->joining.is_wanted && control->membership->joining.has_lost_disk;
}

/* ---- invited ---- */

/* Decodes the invitation's map, which the caller frees. Returns NULL unless it is valid, belongs to
 * `cluster_id`, and lists this directory under the invited id. */
static struct cluster_map *read_map(const struct node_context *ctx,
                                    uint64_t cluster_id,
                                    const struct join_invitation *invitation)
{
    struct cluster_map *map = map_new();
    const int err = map_merge(map, invitation->map);
    const struct cluster_node *self =
        err == Q_OK ? cluster_map_node_by_nonce(map, ctx->identity.nonce) : NULL;
    if (self == NULL || self->id != invitation->id || map->cluster_id != cluster_id) {
        heap_free(map);
        return NULL;
    }
    return map;
}

/* The map is stored first, because an identity without a map would name a cluster that the node
 * cannot find. */
static int store_membership(struct node_context *ctx)
{
    const int err = view_store(&ctx->view, ctx->files);
    return err == Q_OK ? identity_store(ctx->files, &ctx->identity) : err;
}

static void adopt_map(struct control *control, node_id id, const struct cluster_map *map)
{
    /* Waiting requests were routed to guessed groups. */
    lifecycle_forget_guess(control);
    view_replace(&control->ctx->view, map);
    control->ctx->self = id;
    control->ctx->identity.self = id;
    control->ctx->identity.cluster_id = map->cluster_id;
    control->membership->has_boot = false; /* The bootstrap protocol is no longer needed. */
    const int err = store_membership(control->ctx);
    if (err != Q_OK) {
        node_fail(control->ctx, err, "storing the invitation into the cluster failed");
        return;
    }
    founding_file_remove_all(control->ctx->files);
    removal_end(control);
    control->membership->joining.is_wanted = false;
    control->ctx->has_joined = true;
    nonmembers_forget(control->links);
    peers_deinit(control->links);
    lifecycle_take_map(control);
    log_event(LOG_INFO, "invited", "cluster=%016llx node=%u", (unsigned long long)map->cluster_id,
              id);
}

void joining_invited(struct control *control, uint64_t cluster_id, struct reader *r)
{
    struct join_invitation invitation;
    join_invitation_read(r, &invitation);
    if (r->failed || !control->membership->joining.is_wanted ||
        control->ctx->identity.cluster_id != 0 ||
        invitation.nonce != control->ctx->identity.nonce) {
        return;
    }
    struct cluster_map *map = read_map(control->ctx, cluster_id, &invitation);
    if (map != NULL && map->cluster_version < CLUSTER_VERSION_MIN) {
        joining_note_refusal(control, BOOT_CLUSTER_IS_OLD);
    } else if (map != NULL) {
        adopt_map(control, invitation.id, map);
    }
    heap_free(map);
}

/* ---- as a member ---- */

static void on_report_done(struct map_change *change)
{
    struct joining *joining = change->owner;
    joining->is_reporting = false;
}

/* Reports to group 0 that this node is ready to be given replicas. */
static void report_ready(struct control *control)
{
    struct joining *joining = &control->membership->joining;
    const struct cluster_node *self = own_entry(control->ctx);
    if (self == NULL || self->state != CLUSTER_NODE_JOINING || joining->is_reporting ||
        control->ctx->now_ms < joining->report_at_ms || !node_is_active(control->groups)) {
        return;
    }
    joining->report_at_ms = control->ctx->now_ms + JOIN_ASK_EVERY_MS;
    joining->is_reporting = true;
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE,
        .made_for = self->changed,
        .node = {.id = self->id, .state = CLUSTER_NODE_NORMAL},
    };
    joining->ready.done = on_report_done;
    joining->ready.owner = joining;
    router_change_map(control->router, &joining->ready, &command, 0);
}

static bool is_silent(const struct control *control, const struct peer *peer)
{
    return links_silent_ms(control->links, peer->id) >= JOIN_SILENCE_MS;
}

/* Whether the map's address or zone for this node differs from its options. */
static bool is_misplaced(const struct node_context *ctx)
{
    const struct cluster_node *self = own_entry(ctx);
    const bool has_zone = ctx->options.zone[0] != '\0';
    return self != NULL && (strcmp(self->peer.text, ctx->options.self) != 0 ||
                            (has_zone && strcmp(self->zone.text, ctx->options.zone) != 0));
}

/* Chooses the next peer to send a PEER_JOIN, round-robin. A connected but silent member may know
 * that this node has left. Any such peer is asked, even if others are heard: several nodes that
 * left together keep hearing each other. */
static node_id next_to_contact(const struct control *control)
{
    const bool tells_all = is_misplaced(control->ctx);
    node_id first = NODE_NONE;
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        if (!peer->connected ||
            !(tells_all || is_silent(control, peer) || peer_is_redirected(peer))) {
            continue;
        }
        if (peer->id > control->membership->joining.knocked) {
            return peer->id;
        }
        first = first == NODE_NONE ? peer->id : first;
    }
    return first;
}

/* If this node has moved, the others may have moved too. Then only --cluster or --join says where
 * they are. */
static void contact_listed(struct control *control)
{
    const struct node_options *options = &control->ctx->options;
    const struct cluster_node *self = own_entry(control->ctx);
    if (self == NULL || strcmp(self->peer.text, options->self) == 0) {
        return;
    }
    const size_t count = options->address_count + options->contact_count;
    size_t knock_count = 0;
    for (size_t i = 0; i < count && knock_count < LISTED_KNOCKS_MAX; i++) {
        const size_t place = control->membership->joining.next_listed++ % count;
        const char *text = place < options->address_count
                               ? options->addresses[place]
                               : options->contacts[place - options->address_count];
        struct cluster_address address;
        if (strcmp(text, options->self) != 0 &&
            cluster_address_set(&address, bytes_of_text(text)) == Q_OK &&
            peers_id_at(control->links, &address) == NODE_NONE) {
            send_join_request(control, &address, NULL);
            knock_count++;
        }
    }
}

static void contact_members(struct control *control)
{
    struct joining *joining = &control->membership->joining;
    if (control->ctx->now_ms < joining->ask_at_ms) {
        return;
    }
    joining->ask_at_ms = control->ctx->now_ms + JOIN_ASK_EVERY_MS;
    contact_listed(control);
    const node_id to = next_to_contact(control);
    struct buf *out = to != NODE_NONE ? links_send_begin(control->links, to, PEER_JOIN) : NULL;
    if (out == NULL) {
        return;
    }
    joining->knocked = to;
    struct join_request wish;
    own_join_request(control->ctx, &wish);
    uint8_t body[JOIN_SIZE_MAX];
    buf_append(out, bytes_of(body, write_join_request(&wish, body)));
    links_send_end(control->links, to);
    const struct peer *peer = links_peer(control->links, to);
    if (control->ctx->options.starts_over && is_silent(control, peer)) {
        /* The peer may have rejoined under a new id, and then drops frames for its old one. */
        send_join_request(control, &peer->address, NULL);
    }
}

/* ---- time ---- */

void joining_tick(struct control *control)
{
    if (control->ctx->booted) {
        report_ready(control);
        contact_members(control);
    } else if (control->membership->joining.is_wanted) {
        ask_contact(control);
        log_waiting(control);
    }
}

uint64_t joining_deadline(const struct control *control)
{
    const struct joining *joining = &control->membership->joining;
    if (control->ctx->booted) {
        return links_peer_count(control->links) > 0 ? joining->ask_at_ms : UINT64_MAX;
    }
    if (!joining->is_wanted) {
        return UINT64_MAX;
    }
    return joining->ask_at_ms < joining->log_at_ms ? joining->ask_at_ms : joining->log_at_ms;
}

void joining_stop(struct control *control)
{
    router_change_map_cancel(control->router, &control->membership->joining.ready);
    router_change_map_cancel(control->router, &control->membership->finalizer.change);
}
