#include "server/gate/gate.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "front/acl/initial_admin.h"
#include "node/control/membership/join/invite.h"
#include "node/control/membership/join/joining.h"
#include "server/gate/peer_login.h"
#include "server/gate/secret_file.h"
#include "server/server_private.h"

#include <stdio.h>

#define TICK_MS 100
/* A wait is logged after this time, and then at this interval. */
#define LOG_EVERY_MS 3000

/* An OFFER or GRANT needs no key but that of its greeting. */
static const struct secret NO_KEY = {0};

struct gate {
    struct peer_guard guard;
    struct server *server; /* Borrowed. */
    struct cluster_secret secret;
    struct peer_login login;
    bool is_closed;
    bool has_news;        /* Greetings may end differently now. */
    bool must_share;      /* With the other cells. */
    uint64_t map_version; /* The one for which `is_closed` holds. */
    uint64_t tick_at_ms;
    uint64_t log_at_ms;
    uint64_t twin_id; /* Another cluster whose member has logged in here; 0 = none. */
    int store_error;  /* Of the last attempt to store the secret. */
    /* The closed member that has refused this node since the last line in the log; empty = none. */
    char refuser[NODE_ADDRESS_SIZE_MAX];
    node_id seat; /* The member that had this node's address, as a dialler says; or NODE_NONE. */
};

/* ---- the node ---- */

static const struct cluster_map *map_of(const struct gate *gate)
{
    return node_map(gate->server->node->ctx);
}

static bool is_ours(const struct gate *gate, const struct frame *header)
{
    return map_of(gate) != NULL && header->cluster_id == map_of(gate)->cluster_id;
}

static bool is_closed_now(const struct gate *gate)
{
    const struct directory *directory = gate->server->front.directory;
    if (map_of(gate) == NULL || map_of(gate)->cluster_version < CLUSTER_VERSION_8) {
        return false;
    }
    const struct user *anybody = directory_find(directory, bytes_of_text(USER_DEFAULT));
    return directory->initial != NULL ||
           (anybody != NULL &&
            !(user_is_anybody(&anybody->record) && user_can_change_users(anybody, false)));
}

/* False for a seat that was never taken, or whose directory is known to be lost. */
static bool has_directory(const struct cluster_node *member)
{
    return member != NULL && member->nonce != cluster_vacant_nonce(member->id) &&
           !cluster_node_is_lost(member);
}

/* Returns the member whose secret the others take. */
static node_id first_member(const struct gate *gate)
{
    const struct cluster_map *map = map_of(gate);
    for (size_t i = 0; i < map->node_count; i++) {
        if (has_directory(&map->nodes[i])) {
            return map->nodes[i].id;
        }
    }
    return NODE_NONE;
}

static bool is_distributing(const struct gate *gate)
{
    return gate->is_closed && !gate->secret.is_settled &&
           first_member(gate) == node_self(gate->server->node->ctx);
}

/* ---- the secret ---- */

static void update_guard(struct gate *gate)
{
    gate->guard.demands = gate->is_closed && gate->secret.is_settled;
    gate->has_news = true;
}

static void keep_secret(struct gate *gate, struct secret key, bool is_settled)
{
    /* An open cluster admits members without giving them the secret. */
    const struct cluster_secret secret = {key,
                                          is_settled && (gate->is_closed || map_of(gate) == NULL)};
    if (gate->guard.has_secret && secret_equal(&key, &gate->secret.key) &&
        secret.is_settled == gate->secret.is_settled) {
        return;
    }
    gate->store_error = secret_file_store(gate->server->files, &secret);
    if (gate->store_error != Q_OK) {
        return;
    }
    gate->secret = secret;
    gate->guard.has_secret = true;
    gate->refuser[0] = '\0';
    update_guard(gate);
    if (secret.is_settled) {
        log_event(LOG_INFO, "peer_secret_settled", "file=%s", SECRET_PATH);
    }
}

/* A node without a cluster cannot tell who may give it a secret. */
static void consider_secret(struct gate *gate,
                            const struct frame *giver,
                            struct secret key,
                            bool is_settled)
{
    if (map_of(gate) == NULL || (!gate->secret.is_settled && is_ours(gate, giver) &&
                                 (is_settled || giver->from == first_member(gate)))) {
        keep_secret(gate, key, is_settled);
    }
}

static bool is_peer_settled(const struct greeting *greeting)
{
    return (greeting->peer_flags & GREETING_SETTLED) != 0;
}

static void open_secret(struct gate *gate,
                        const struct greeting *greeting,
                        const struct greeting_message *message)
{
    struct secret key;
    if ((gate->is_closed || map_of(gate) == NULL) &&
        greeting_open(greeting, message, &NO_KEY, key.bytes, sizeof key.bytes)) {
        consider_secret(gate, &greeting->peer, key, is_peer_settled(greeting));
    }
}

static void seal_secret(const struct gate *gate,
                        const struct greeting *greeting,
                        enum greeting_kind kind,
                        struct buf *out)
{
    const struct secret *key = &gate->secret.key;
    if (gate->is_closed && gate->guard.has_secret) {
        greeting_seal(greeting, kind, &NO_KEY, bytes_of(key->bytes, sizeof key->bytes), out);
    }
}

static void note_proof(struct gate *gate, struct greeting *greeting)
{
    greeting->is_proven = true;
    if (is_peer_settled(greeting)) {
        keep_secret(gate, gate->secret.key, true);
    }
}

static struct greeting_sender describe_self(const struct gate *gate)
{
    const struct node_context *ctx = gate->server->node->ctx;
    const uint64_t cluster_id = node_cluster_id(ctx);
    return (struct greeting_sender){
        .header = {.cluster_id = cluster_id, .from = cluster_id != 0 ? node_self(ctx) : NODE_NONE},
        .flags = (uint8_t)((gate->is_closed ? GREETING_CLOSED : 0) |
                           (gate->secret.is_settled ? GREETING_SETTLED : 0)),
        .secret = gate->guard.has_secret ? &gate->secret.key : NULL};
}

/* ---- connections that this node has dialled ---- */

static const char *address_of(const struct gate *gate, node_id peer)
{
    const struct server_link *link = server_find_link(gate->server, peer);
    return link != NULL ? link->address : "";
}

static bool is_contact(const struct gate *gate, const char *address)
{
    const struct node_options *options = &gate->server->config.node;
    for (size_t i = 0; i < options->contact_count; i++) {
        if (strcmp(options->contacts[i], address) == 0) {
            return true;
        }
    }
    return false;
}

static void greet(void *context, node_id peer, struct greeting *greeting, struct buf *out)
{
    const struct gate *gate = context;
    greeting->is_outdated = greeting->is_waiting;
    if (greeting->is_waiting) {
        return;
    }
    struct greeting_sender sender = describe_self(gate);
    sender.text = bytes_of_text(address_of(gate, peer));
    if (sender.header.from != NODE_NONE && peer < LINK_NONMEMBER_FIRST) {
        sender.header.to = peer;
        const struct cluster_map *map = map_of(gate);
        sender.flags |=
            map != NULL && has_directory(cluster_map_node(map, peer)) ? GREETING_SEAT : 0;
    } else if (is_contact(gate, address_of(gate, peer))) {
        sender.flags |= GREETING_ALIAS;
    }
    greeting_challenge(greeting, &sender, out);
}

/* Whether the other end, as it has last responded, is to get this node's secret. */
static bool is_owed(const struct gate *gate, node_id peer, const struct greeting *greeting)
{
    const bool is_member = is_ours(gate, &greeting->peer);
    if (is_distributing(gate) && is_member && greeting->peer.from == peer) {
        return true;
    }
    return gate->is_closed && (is_member || greeting->peer.cluster_id == 0) &&
           node_is_inviting(gate->server->node->control, address_of(gate, peer));
}

static void take_response(struct gate *gate,
                          node_id peer,
                          struct greeting *greeting,
                          const struct greeting_message *response,
                          struct buf *out)
{
    if (greeting->is_proven) {
        note_proof(gate, greeting);
        return;
    }
    if (is_owed(gate, peer, greeting)) {
        seal_secret(gate, greeting, GREETING_OFFER, out);
    }
    /* The members of a cluster that is being closed get the secret without a login. A member logs
     * in at another cluster so that the two can find out that they share an address. */
    if ((response->flags & GREETING_CLOSED) == 0 ||
        (is_ours(gate, &greeting->peer) && !is_peer_settled(greeting))) {
        return;
    }
    /* A LOGIN lets its receiver test guesses, and a stranger can make a member dial any address. */
    if (map_of(gate) == NULL || peer < LINK_NONMEMBER_FIRST ||
        (gate->twin_id != 0 && greeting->peer.cluster_id == gate->twin_id)) {
        peer_login_send(&gate->login, greeting, response, out);
    }
    if (map_of(gate) == NULL || is_ours(gate, &greeting->peer)) {
        greeting->has_withheld = true;
        (void)snprintf(gate->refuser, sizeof gate->refuser, "%s", address_of(gate, peer));
    }
}

static void receive_on_link(struct gate *gate,
                            node_id peer,
                            struct greeting *greeting,
                            const struct frame *frame,
                            const struct greeting_message *message,
                            struct buf *out)
{
    bool must_greet = message->kind == GREETING_ASK;
    if (message->kind == GREETING_RESPONSE && greeting->is_waiting) {
        greeting->is_proven = greeting_prove(greeting, frame, describe_self(gate).secret, out);
        take_response(gate, peer, greeting, message, out);
        must_greet = greeting->is_outdated;
    } else if (message->kind == GREETING_GRANT) {
        open_secret(gate, greeting, message);
    }
    if (must_greet) {
        greet(gate, peer, greeting, out);
    }
}

/* ---- connections that this node has accepted ---- */

/* A stranger can make a member dial any address. Without this check, it could pass that greeting
 * on to another member. */
static bool is_meant(const struct gate *gate,
                     const struct frame *frame,
                     const struct greeting_message *challenge)
{
    return (challenge->flags & GREETING_ALIAS) != 0 ||
           bytes_equal(challenge->text, bytes_of_text(gate->server->config.node.self)) ||
           (is_ours(gate, frame) && frame->to == node_self(gate->server->node->ctx));
}

static void respond(struct gate *gate,
                    struct greeting *greeting,
                    const struct frame *frame,
                    const struct greeting_message *challenge,
                    struct buf *out)
{
    const bool is_for_self = is_meant(gate, frame, challenge);
    struct greeting_sender sender = describe_self(gate);
    uint8_t salt[GREETING_SALT_SIZE];
    sender.secret = is_for_self ? sender.secret : NULL;
    if (gate->is_closed && is_for_self) {
        peer_login_add_salt(&gate->login, salt, &sender);
    }
    greeting_respond(greeting, frame, &sender, out);
    greeting->is_misdirected = !is_for_self; /* An OFFER still counts: it may be for an alias. */
    if ((challenge->flags & GREETING_SEAT) != 0) {
        gate->seat = frame->to;
    }
}

static void receive_on_accepted(struct gate *gate,
                                struct greeting *greeting,
                                const struct frame *frame,
                                const struct greeting_message *message,
                                struct buf *out)
{
    const bool may_prove = gate->guard.has_secret && !greeting->is_misdirected;
    if (message->kind == GREETING_CHALLENGE) {
        respond(gate, greeting, frame, message, out);
        return;
    }
    if (message->kind == GREETING_OFFER) {
        open_secret(gate, greeting, message);
    } else if (message->kind == GREETING_PROOF && may_prove &&
               greeting_verify(greeting, message, &gate->secret.key)) {
        note_proof(gate, greeting);
    } else if (message->kind == GREETING_LOGIN && may_prove && greeting->has_keys &&
               peer_login_check(&gate->login, greeting, message)) {
        greeting->is_proven = true;
        if (greeting->peer.cluster_id != 0 && !is_ours(gate, &greeting->peer)) {
            gate->twin_id = greeting->peer.cluster_id;
        }
        seal_secret(gate, greeting, GREETING_GRANT, out);
        greeting->has_keys = false;
    }
}

/* ---- the guard ---- */

static void receive(void *context,
                    node_id peer,
                    struct greeting *greeting,
                    const struct frame *frame,
                    struct buf *out)
{
    struct greeting_message message;
    if (!greeting_read(frame->body, &message)) {
        return;
    }
    if (peer != NODE_NONE) {
        receive_on_link(context, peer, greeting, frame, &message, out);
    } else {
        receive_on_accepted(context, greeting, frame, &message, out);
    }
}

static bool trusts(void *context, const struct frame *header)
{
    const struct gate *gate = context;
    return !gate->is_closed ||
           (!gate->secret.is_settled && is_ours(gate, header) && header->from != NODE_NONE);
}

/* Empty nodes must learn that a cluster exists, or they would found another. These messages hold
 * only ids and addresses, and a member only answers a HELLO. */
static bool is_public(struct bytes body, bool is_from_stranger)
{
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    return !r.failed &&
           (header.type == PEER_HELLO ||
            (!is_from_stranger && (header.type == PEER_CLAIM || header.type == PEER_WHO)));
}

/* ---- turns ---- */

static void share_with_cells(struct gate *gate)
{
    const struct server *server = gate->server;
    struct frame frame = describe_self(gate).header;
    frame.flags = FRAME_GREETING;
    for (size_t i = 0; server->endpoint != NULL && i < server->config.cell_count; i++) {
        struct buf *out = i != server->place.cell ? endpoint_begin(server->endpoint, i) : NULL;
        if (out != NULL) {
            buf_append(out, bytes_of(&gate->secret, sizeof gate->secret));
            endpoint_end(server->endpoint, i, &frame);
        }
    }
}

/* Returns a member that has not proved this node's secret, or NODE_NONE. Cells of this process get
 * it without a greeting. */
static node_id find_lacking_member(const struct gate *gate)
{
    const struct cluster_map *map = map_of(gate);
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        const struct server_link *link = server_find_link(gate->server, id);
        if (id == node_self(gate->server->node->ctx) || !has_directory(&map->nodes[i]) ||
            (link != NULL && link->is_local)) {
            continue;
        }
        const struct greeting *greeting = link != NULL ? peer_link_greeting(link->link) : NULL;
        if (greeting == NULL || !greeting->is_proven || greeting->is_waiting ||
            greeting->peer.from != id) {
            return id;
        }
    }
    return NODE_NONE;
}

/* Greets on all links, or on those that may lead to a node that is owed the secret. */
static void greet_links(const struct gate *gate, bool greets_all)
{
    for (size_t i = 0; i < gate->server->link_count; i++) {
        const struct server_link *link = &gate->server->links[i];
        const struct greeting *greeting = peer_link_greeting(link->link);
        if (greets_all) {
            peer_link_greet(link->control.link);
        }
        if (greeting != NULL &&
            (greets_all || (!greeting->is_proven && is_owed(gate, link->id, greeting)))) {
            peer_link_greet(link->link);
        }
    }
}

static void log_refusal(struct gate *gate)
{
    const char *self = gate->server->config.node.self;
    char command[32] = "add";
    if (map_of(gate) == NULL && gate->seat != NODE_NONE) {
        (void)snprintf(command, sizeof command, "replace %u", gate->seat);
    }
    char text[JOIN_TEXT_MAX];
    (void)snprintf(text, sizeof text,
                   "the cluster of %s is closed. Start this node with the current password of "
                   "admin in --admin-password-file, or run: quorate member %s %s",
                   gate->refuser, command, self);
    log_event(LOG_WARN, "peer_not_admitted", "reason=\"%s\"", text);
    joining_note_refusal(gate->server->node->control, text);
    gate->refuser[0] = '\0';
}

static void log_waits(struct gate *gate, uint64_t now_ms)
{
    const bool is_unsettled = gate->is_closed && !gate->secret.is_settled;
    const bool is_refused = gate->refuser[0] != '\0' && !gate->guard.demands;
    const bool is_waiting = is_unsettled || is_refused || gate->store_error != Q_OK;
    if (is_waiting && (gate->log_at_ms == 0 || gate->login.own.is_running)) {
        gate->log_at_ms = now_ms + LOG_EVERY_MS;
    }
    if (gate->log_at_ms == 0 || now_ms < gate->log_at_ms) {
        return;
    }
    gate->log_at_ms = 0;
    const node_id lacking = is_unsettled ? find_lacking_member(gate) : NODE_NONE;
    if (gate->store_error != Q_OK) {
        log_event(LOG_ERROR, "peer_secret_unstored", "file=%s reason=\"%s\"", SECRET_PATH,
                  err_text(gate->store_error));
        gate->store_error = Q_OK;
    } else if (is_refused) {
        log_refusal(gate);
    } else if (lacking != NODE_NONE) {
        log_event(LOG_WARN, "peer_secret_waits", "node=%u reason=\"%s\"", lacking,
                  "until every member has the cluster's secret, anybody can pose as one: start "
                  "that node, or remove it");
    }
}

static void tick(struct gate *gate, uint64_t now_ms)
{
    gate->tick_at_ms = now_ms + TICK_MS;
    if (gate->is_closed && !gate->guard.has_secret) {
        keep_secret(gate, secret_draw(), false);
    }
    if (gate->guard.has_secret && !gate->has_news && is_distributing(gate) &&
        find_lacking_member(gate) == NODE_NONE) {
        keep_secret(gate, gate->secret.key, true);
    }
    if (gate->is_closed) {
        greet_links(gate, false);
    }
    log_waits(gate, now_ms);
}

static void follow_map(struct gate *gate)
{
    const bool is_closed = is_closed_now(gate);
    gate->map_version = map_of(gate) != NULL ? map_of(gate)->version : 0;
    if (is_closed != gate->is_closed) {
        gate->is_closed = is_closed;
        gate->tick_at_ms = 0;
        update_guard(gate);
    }
    if (!is_closed && gate->secret.is_settled && map_of(gate) != NULL &&
        gate->store_error == Q_OK) {
        keep_secret(gate, gate->secret.key, false);
    }
}

int gate_new(struct server *server, struct gate **out_gate, char *error, size_t error_size)
{
    struct cluster_secret secret = {0};
    const int err = secret_file_load(server->files, &secret);
    if (err != Q_OK && err != Q_ENOTFOUND) {
        (void)snprintf(error, error_size,
                       "the file " SECRET_PATH " of the data directory cannot be used: %s. Copy it "
                       "from another member",
                       err_text(err));
        return err == Q_EIO ? Q_EIO : Q_EINVAL;
    }
    struct gate *gate = heap_alloc(sizeof *gate);
    gate->server = server;
    gate->guard = (struct peer_guard){.context = gate,
                                      .has_secret = err == Q_OK,
                                      .greet = greet,
                                      .receive = receive,
                                      .trusts = trusts,
                                      .is_public = is_public};
    gate->login.directory = server->front.directory;
    const struct initial_admin *initial = server->front.directory->initial;
    gate->login.password = initial != NULL ? initial_admin_password(initial) : bytes_of_text("");
    gate->secret = secret;
    /* A node that has set its data aside may now found a cluster whose other members lack it. */
    gate->secret.is_settled = secret.is_settled && map_of(gate) != NULL;
    gate->must_share = true;
    follow_map(gate);
    *out_gate = gate;
    return Q_OK;
}

void gate_free(struct gate *gate)
{
    heap_free(gate);
}

void gate_turn(struct gate *gate, uint64_t now_ms)
{
    const struct cluster_map *map = map_of(gate);
    if (now_ms >= gate->tick_at_ms || (map != NULL && map->version != gate->map_version)) {
        follow_map(gate);
    }
    if (now_ms >= gate->tick_at_ms) {
        tick(gate, now_ms);
    }
    const bool has_news = peer_login_has_news(&gate->login) || gate->has_news;
    if (has_news) {
        greet_links(gate, true);
        peer_input_follow_guard(gate->server->peer_input);
    }
    if ((has_news || gate->must_share) && gate->guard.has_secret &&
        (map_of(gate) != NULL || gate->secret.is_settled)) {
        share_with_cells(gate);
    }
    gate->has_news = false;
    gate->must_share = false;
}

const struct peer_guard *gate_guard(const struct gate *gate)
{
    return &gate->guard;
}

const struct secret *gate_demanded_secret(const struct gate *gate)
{
    return gate->guard.demands ? &gate->secret.key : NULL;
}

void gate_receive_local(struct gate *gate, const struct frame *frame)
{
    struct cluster_secret secret;
    memcpy(&secret, frame->body.data, sizeof secret);
    consider_secret(gate, frame, secret.key, secret.is_settled);
    gate->must_share |= gate->guard.demands && !secret.is_settled;
}
