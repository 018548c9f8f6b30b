#include "server/gate/gate.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "front/acl/closing.h"
#include "front/acl/initial_admin.h"
#include "node/control/membership/join/invite.h"
#include "node/control/membership/join/joining.h"
#include "node/links/peer_message.h"
#include "server/gate/peer_login.h"
#include "server/gate/secret_file.h"

#include <stdio.h>

#define TICK_MS 100
/* A wait is logged after this time, and then at this interval. */
#define LOG_EVERY_MS 3000

static const struct secret NO_KEY = {0};

struct gate {
    struct peer_guard guard;
    struct gate_host host;
    struct peer_login login;
    struct cluster_secret secret;
    /* The secret dates from before the node knew its cluster, so anybody may have given it. */
    bool is_provisional;
    bool has_map; /* As of the last turn, like the next. */
    bool is_closed;
    bool was_open;         /* This process has been a member of the cluster while it was open. */
    bool has_news;         /* Greetings may end differently now. */
    bool must_share;       /* With the other cells. */
    uint64_t map_version;  /* The one for which `is_closed` holds. */
    uint64_t agreed_at_ms; /* By when the running members should have the same secret. */
    uint64_t tick_at_ms;
    uint64_t log_at_ms;
    uint64_t twin_id; /* Another cluster whose member has logged in here; 0 = none. */
    int store_error;  /* Of the last attempt to store the secret. */
    /* The closed member that has refused this node since the last line in the log; empty = none. */
    char refuser[NODE_ADDRESS_SIZE_MAX];
    node_id seat; /* The member that had this node's address, as a dialler says; or NODE_NONE. */
};

/* ---- the node ---- */

static struct node *node_of(const struct gate *gate)
{
    return gate->host.front->node;
}

static const struct cluster_map *map_of(const struct gate *gate)
{
    return node_map(node_of(gate)->ctx);
}

static bool is_ours(const struct gate *gate, const struct frame *header)
{
    return map_of(gate) != NULL && header->cluster_id == map_of(gate)->cluster_id;
}

static bool is_closed_now(const struct gate *gate)
{
    const struct directory *directory = gate->host.front->directory;
    if (map_of(gate) == NULL || map_of(gate)->cluster_version < CLUSTER_VERSION_8) {
        return false;
    }
    const struct user *anybody = directory_find(directory, bytes_of_text(USER_DEFAULT));
    return (directory->initial != NULL && !directory->awaits_members) ||
           (anybody != NULL && !closing_leaves_open(anybody));
}

/* ---- the secret ---- */

static bool has_own_secret(const struct gate *gate)
{
    return gate->guard.has_secret && !gate->is_provisional;
}

static bool is_settled_here(const struct gate *gate)
{
    return has_own_secret(gate) && gate->secret.is_settled;
}

/* The key of the OFFERs between members, and of any secret that this node takes. */
static const struct secret *former_of(const struct gate *gate)
{
    return gate->is_provisional ? &NO_KEY : &gate->secret.former;
}

static void keep_secret(struct gate *gate, struct cluster_secret secret, bool is_settled)
{
    /* An open cluster admits members without giving them the secret. */
    secret.is_settled = is_settled && (gate->is_closed || !gate->has_map);
    secret.former = is_settled ? NO_KEY : secret.former;
    if (gate->guard.has_secret && gate->is_provisional == !gate->has_map &&
        secret_equal(&secret.key, &gate->secret.key) &&
        secret.is_settled == gate->secret.is_settled) {
        return;
    }
    gate->store_error = gate->has_map ? secret_file_store(gate->host.files, &secret) : Q_OK;
    if (gate->store_error != Q_OK) {
        return;
    }
    gate->secret = secret;
    gate->guard.has_secret = true;
    gate->is_provisional = !gate->has_map;
    gate->refuser[0] = '\0';
    gate->has_news = true;
    if (is_settled_here(gate)) {
        log_event(LOG_INFO, "peer_secret_settled", "file=%s", SECRET_PATH);
    }
}

/* Whether a member's secret replaces this node's. All members thus end with the same. */
static bool is_better(const struct gate *gate, const struct cluster_secret *other, bool is_settled)
{
    const bool is_ahead = secret_equal(&other->former, former_of(gate))
                              ? memcmp(&other->key, &gate->secret.key, sizeof other->key) < 0
                              : secret_equal(former_of(gate), &NO_KEY);
    return !has_own_secret(gate) || (!gate->secret.is_settled && (is_settled || is_ahead));
}

static bool is_peer_settled(const struct greeting *greeting)
{
    return (greeting->peer_flags & GREETING_SETTLED) != 0;
}

static bool open_secret(const struct gate *gate,
                        const struct greeting *greeting,
                        const struct greeting_message *message,
                        struct cluster_secret *out)
{
    return greeting_open(greeting, message, former_of(gate), (uint8_t *)out, sizeof *out);
}

static void seal_secret(const struct gate *gate,
                        const struct greeting *greeting,
                        enum greeting_kind kind,
                        const struct secret *key,
                        struct buf *out)
{
    if (has_own_secret(gate)) {
        greeting_seal(greeting, kind, key, bytes_of(&gate->secret, sizeof gate->secret), out);
    }
}

static struct greeting_sender describe_self(const struct gate *gate)
{
    const struct node_context *ctx = node_of(gate)->ctx;
    const uint64_t cluster_id = node_cluster_id(ctx);
    return (struct greeting_sender){
        .header = {.cluster_id = cluster_id, .from = cluster_id != 0 ? node_self(ctx) : NODE_NONE},
        .flags = (uint8_t)((gate->is_closed ? GREETING_CLOSED : 0) |
                           (is_settled_here(gate) ? GREETING_SETTLED : 0) |
                           (gate->guard.demands ? GREETING_DEMANDS : 0) |
                           (gate->is_provisional ? GREETING_PROVISIONAL : 0)),
        .private_key = gate->host.draw(gate->host.context),
        .secret = gate->guard.has_secret ? &gate->secret.key : NULL};
}

/* ---- connections that this node has dialled ---- */

static struct gate_link find_link(const struct gate *gate, node_id peer)
{
    return gate->host.find_link(gate->host.context, peer);
}

static const char *address_of(const struct gate *gate, node_id peer)
{
    return find_link(gate, peer).address;
}

static bool is_contact(const struct gate *gate, const char *address)
{
    const struct node_options *options = gate->host.options;
    for (size_t i = 0; i < options->contact_count; i++) {
        if (strcmp(options->contacts[i], address) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether the operator has named the address, or no other node at all. */
static bool is_named(const struct gate *gate, const char *address)
{
    const struct node_options *options = gate->host.options;
    for (size_t i = 0; i < options->address_count; i++) {
        if (strcmp(options->addresses[i], address) == 0) {
            return true;
        }
    }
    return is_contact(gate, address) ||
           (options->contact_count == 0 && options->address_count <= 1);
}

/* Whether a member has responded at the address that the map has for it. */
static bool reaches_member(const struct gate *gate, node_id peer, const struct greeting *greeting)
{
    return gate->has_map && peer < LINK_NONMEMBER_FIRST && is_ours(gate, &greeting->peer) &&
           greeting->peer.from == peer;
}

static void greet(void *context, node_id peer, struct greeting *greeting, struct buf *out)
{
    const struct gate *gate = context;
    greeting->is_proven &= !(greeting->is_provisional && gate->has_map);
    greeting->is_outdated = greeting->is_waiting;
    if (greeting->is_waiting) {
        return;
    }
    struct greeting_sender sender = describe_self(gate);
    sender.text = bytes_of_text(address_of(gate, peer));
    if (sender.header.from != NODE_NONE && peer < LINK_NONMEMBER_FIRST) {
        sender.header.to = peer;
        const struct cluster_map *map = map_of(gate);
        sender.flags |= map != NULL && cluster_node_has_directory(cluster_map_node(map, peer))
                            ? GREETING_SEAT
                            : 0;
    } else if (is_contact(gate, address_of(gate, peer))) {
        sender.flags |= GREETING_ALIAS;
    }
    greeting_challenge(greeting, &sender, out);
}

static bool is_invited(const struct gate *gate, node_id peer, const struct greeting *greeting)
{
    return gate->is_closed && (is_ours(gate, &greeting->peer) || greeting->peer.cluster_id == 0) &&
           node_is_inviting(node_of(gate)->control, address_of(gate, peer));
}

/* Whether the other end, as it has last responded, is to get this node's secret. */
static bool is_owed(const struct gate *gate, node_id peer, const struct greeting *greeting)
{
    return is_invited(gate, peer, greeting) ||
           (reaches_member(gate, peer, greeting) && has_own_secret(gate) &&
            !gate->secret.is_settled &&
            (gate->is_closed || (greeting->peer_flags & GREETING_CLOSED) != 0));
}

static void ask_for_secret(struct gate *gate,
                           node_id peer,
                           struct greeting *greeting,
                           const struct greeting_message *response,
                           struct buf *out)
{
    /* A member logs in at another cluster so that the two can find out that they share an address.
     * A LOGIN lets its receiver test guesses, and a stranger can make a node dial any address. */
    const bool is_twin = gate->twin_id != 0 && greeting->peer.cluster_id == gate->twin_id;
    if (map_of(gate) == NULL ? is_named(gate, address_of(gate, peer))
                             : peer < LINK_NONMEMBER_FIRST || is_twin) {
        peer_login_send(&gate->login, greeting, response, out);
    }
    if (map_of(gate) == NULL || is_ours(gate, &greeting->peer)) {
        greeting->has_withheld = true;
        (void)snprintf(gate->refuser, sizeof gate->refuser, "%s", address_of(gate, peer));
    }
}

/* Once the other end takes this connection's messages, the node must hear that some were lost. */
static void note_losses(struct greeting *greeting)
{
    const bool was_refused = greeting->is_refused;
    const unsigned flag = greeting->is_proven ? GREETING_PROVISIONAL : GREETING_DEMANDS;
    greeting->is_refused = (greeting->peer_flags & flag) != 0;
    greeting->has_withheld |= was_refused && !greeting->is_refused;
}

static void take_response(struct gate *gate,
                          node_id peer,
                          struct greeting *greeting,
                          const struct greeting_message *response,
                          struct buf *out)
{
    const bool is_member = reaches_member(gate, peer, greeting);
    const bool is_settled = is_peer_settled(greeting);
    if (greeting->is_proven) {
        if (is_member && (is_settled || gate->is_provisional)) {
            keep_secret(gate, gate->secret, is_settled);
        }
        if (!gate->has_map && is_named(gate, address_of(gate, peer))) {
            gate->agreed_at_ms = directory_now_ms(gate->login.directory) + GATE_AGREE_MS;
        }
        if (strcmp(gate->refuser, address_of(gate, peer)) == 0) {
            gate->refuser[0] = '\0';
        }
        return;
    }
    if (is_owed(gate, peer, greeting)) {
        const struct secret *key = is_invited(gate, peer, greeting) ? &NO_KEY : former_of(gate);
        seal_secret(gate, greeting, GREETING_OFFER, key, out);
    }
    /* The members of a cluster that is being closed get the secret without a login. */
    if ((response->flags & GREETING_CLOSED) != 0 &&
        !(is_member && !is_settled && gate->guard.is_agreeing)) {
        ask_for_secret(gate, peer, greeting, response, out);
    }
}

static void take_grant(struct gate *gate,
                       node_id peer,
                       const struct greeting *greeting,
                       const struct greeting_message *grant)
{
    struct cluster_secret secret;
    if ((!gate->has_map || (reaches_member(gate, peer, greeting) && !is_settled_here(gate))) &&
        open_secret(gate, greeting, grant, &secret)) {
        keep_secret(gate, secret, is_peer_settled(greeting));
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
        const struct secret *secret = gate->guard.has_secret ? &gate->secret.key : NULL;
        greeting->is_proven = greeting_prove(greeting, frame, secret, out);
        greeting->is_provisional = !gate->has_map;
        note_losses(greeting);
        take_response(gate, peer, greeting, message, out);
        must_greet = greeting->is_outdated;
    } else if (message->kind == GREETING_GRANT) {
        take_grant(gate, peer, greeting, message);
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
           bytes_equal(challenge->text, bytes_of_text(gate->host.options->self)) ||
           (is_ours(gate, frame) && frame->to == node_self(node_of(gate)->ctx));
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

/* Returns the greeting of a link on which a member's last RESPONSE has proved `key`, or NULL. */
static const struct greeting *find_holder(const struct gate *gate, const struct secret *key)
{
    for (size_t i = 0; i < node_link_count(node_of(gate)->links); i++) {
        struct node_link link;
        node_link_at(node_of(gate)->links, i, &link);
        const struct greeting *greeting = find_link(gate, link.id).greeting;
        if (greeting != NULL && reaches_member(gate, link.id, greeting) &&
            greeting_has_proved(greeting, key)) {
            return greeting;
        }
    }
    return NULL;
}

/* Anybody can dial, so a member takes only a secret that a member which it has dialled has proved.
 * Any other offer has no effect: a stranger could bisect for the secret if its order showed. */
static void take_offer(struct gate *gate,
                       const struct greeting *greeting,
                       const struct greeting_message *offer)
{
    struct cluster_secret secret;
    if (!open_secret(gate, greeting, offer, &secret)) {
        return;
    }
    if (!gate->has_map) {
        /* A stranger's offer must not interrupt an admission. */
        if (directory_now_ms(gate->login.directory) >= gate->agreed_at_ms) {
            keep_secret(gate, secret, is_peer_settled(greeting));
        }
        return;
    }
    const struct greeting *holder = find_holder(gate, &secret.key);
    if (holder != NULL && is_better(gate, &secret, is_peer_settled(holder))) {
        keep_secret(gate, secret, is_peer_settled(holder));
    }
}

static void receive_on_accepted(struct gate *gate,
                                struct greeting *greeting,
                                const struct frame *frame,
                                const struct greeting_message *message,
                                struct buf *out)
{
    const bool may_prove = has_own_secret(gate) && !greeting->is_misdirected;
    if (message->kind == GREETING_CHALLENGE) {
        respond(gate, greeting, frame, message, out);
        return;
    }
    if (message->kind == GREETING_OFFER) {
        take_offer(gate, greeting, message);
    } else if (message->kind == GREETING_PROOF && may_prove &&
               greeting_verify(greeting, message, &gate->secret.key)) {
        greeting->is_proven = true;
        if (is_peer_settled(greeting)) {
            keep_secret(gate, gate->secret, true);
        }
    } else if (message->kind == GREETING_LOGIN && may_prove && gate->is_closed &&
               greeting->has_keys && peer_login_check(&gate->login, greeting, message)) {
        greeting->is_proven = true;
        if (greeting->peer.cluster_id != 0 && !is_ours(gate, &greeting->peer)) {
            gate->twin_id = greeting->peer.cluster_id;
        }
        seal_secret(gate, greeting, GREETING_GRANT, &NO_KEY, out);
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
    if (!gate->has_map && map_of(gate) != NULL) {
        /* The map has arrived in this turn, and the cluster may be closed. */
        return !gate->guard.has_secret && gate->login.password.size == 0;
    }
    return !gate->is_closed ||
           (!gate->guard.demands && is_ours(gate, header) && header->from != NODE_NONE);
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

/* Cells send each other their secret, with the cluster's id unless it is provisional. */
static void share_with_cells(struct gate *gate)
{
    const struct frame frame = {.flags = FRAME_GREETING,
                                .cluster_id =
                                    gate->is_provisional ? 0 : node_cluster_id(node_of(gate)->ctx),
                                .body = bytes_of(&gate->secret, sizeof gate->secret)};
    gate->host.share(gate->host.context, &frame);
}

/* Returns a member that has not proved this node's secret, or NODE_NONE. Cells of this process get
 * it without a greeting. */
static node_id find_lacking_member(const struct gate *gate)
{
    const struct cluster_map *map = map_of(gate);
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        const struct gate_link link = find_link(gate, id);
        if (id == node_self(node_of(gate)->ctx) || !cluster_node_has_directory(&map->nodes[i]) ||
            link.is_local) {
            continue;
        }
        if (link.greeting == NULL || !link.greeting->is_proven || link.greeting->is_waiting ||
            link.greeting->peer.from != id) {
            return id;
        }
    }
    return NODE_NONE;
}

/* Greets on the links that may lead to a node that is owed the secret. */
static void greet_owed(const struct gate *gate)
{
    for (size_t i = 0; i < node_link_count(node_of(gate)->links); i++) {
        struct node_link link;
        node_link_at(node_of(gate)->links, i, &link);
        const struct greeting *greeting = find_link(gate, link.id).greeting;
        if (greeting != NULL && !greeting->is_proven && is_owed(gate, link.id, greeting)) {
            gate->host.greet(gate->host.context, link.id);
        }
    }
}

static void log_refusal(struct gate *gate)
{
    const char *self = gate->host.options->self;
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
    joining_note_refusal(node_of(gate)->control, text);
    gate->refuser[0] = '\0';
}

static void log_waits(struct gate *gate, uint64_t now_ms)
{
    const bool is_unsettled = gate->is_closed && !is_settled_here(gate);
    const bool is_refused = gate->refuser[0] != '\0' && !is_settled_here(gate);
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
                  "it lacks the cluster's secret, which is still offered at its address: start "
                  "that node, or remove it");
    }
}

static void follow_time(struct gate *gate, uint64_t now_ms)
{
    gate->guard.is_agreeing = now_ms < gate->agreed_at_ms;
    const bool demands = gate->is_closed && !(gate->was_open && gate->guard.is_agreeing);
    gate->has_news |= demands != gate->guard.demands;
    gate->guard.demands = demands;
}

static void tick(struct gate *gate, uint64_t now_ms)
{
    gate->tick_at_ms = now_ms + TICK_MS;
    follow_time(gate, now_ms);
    if (gate->is_closed && !gate->guard.has_secret) {
        const struct secret key = gate->host.draw(gate->host.context);
        keep_secret(gate, (struct cluster_secret){.key = key, .former = *former_of(gate)}, false);
    }
    if (gate->is_closed && has_own_secret(gate) && !gate->secret.is_settled && !gate->has_news &&
        !gate->guard.is_agreeing && find_lacking_member(gate) == NODE_NONE) {
        keep_secret(gate, gate->secret, true);
    }
    if (has_own_secret(gate)) {
        greet_owed(gate);
    }
    log_waits(gate, now_ms);
}

static void follow_map(struct gate *gate, uint64_t now_ms)
{
    const struct cluster_map *map = map_of(gate);
    const bool is_new = !gate->has_map && map != NULL;
    const bool has_joined = joining_has_joined(node_of(gate)->control);
    /* A cluster that this node has founded, or joined with a secret, is closed from the start. */
    struct directory *directory = gate->host.front->directory;
    directory->awaits_members &= !is_new || (has_joined && !gate->guard.has_secret);
    const bool is_closed = is_closed_now(gate);
    /* Only a member that this node has joined can confirm a provisional secret. */
    if (gate->is_provisional && (is_new ? !has_joined : is_closed && !gate->is_closed)) {
        gate->guard.has_secret = false;
    }
    if (is_closed != gate->is_closed || (is_new && gate->guard.has_secret)) {
        gate->agreed_at_ms = now_ms + GATE_AGREE_MS;
        gate->tick_at_ms = 0;
        gate->has_news = true;
    }
    gate->map_version = map != NULL ? map->version : 0;
    gate->has_map = map != NULL;
    gate->is_provisional |= map == NULL;
    gate->is_closed = is_closed;
    gate->was_open = map != NULL && (gate->was_open || !(is_closed || directory->awaits_members));
    if (!is_closed && is_settled_here(gate) && gate->store_error == Q_OK) {
        keep_secret(gate, gate->secret, false);
    }
}

int gate_new(const struct gate_host *host, struct gate **out_gate, char *error, size_t error_size)
{
    struct cluster_secret secret = {0};
    const int err = secret_file_load(host->files, &secret);
    if (err != Q_OK && err != Q_ENOTFOUND && err != Q_EAGAIN) {
        (void)snprintf(error, error_size,
                       "the file " SECRET_PATH " of the data directory cannot be used: %s. Copy it "
                       "from another member",
                       err_text(err));
        return err == Q_EIO ? Q_EIO : Q_EINVAL;
    }
    struct gate *gate = heap_alloc(sizeof *gate);
    gate->host = *host;
    gate->guard = (struct peer_guard){.context = gate,
                                      .has_secret = err == Q_OK,
                                      .greet = greet,
                                      .receive = receive,
                                      .trusts = trusts,
                                      .is_public = is_public};
    gate->login.directory = host->front->directory;
    const struct initial_admin *initial = host->front->directory->initial;
    gate->login.password = initial != NULL ? initial_admin_password(initial) : bytes_of_text("");
    gate->secret = secret;
    gate->has_map = map_of(gate) != NULL;
    gate->secret.is_settled = secret.is_settled && gate->has_map;
    gate->must_share = true;
    struct directory *directory = host->front->directory;
    directory->has_plain_peers = !host->demands_tls;
    /* The password file may close an open cluster, which this node is in or will join. */
    directory->awaits_members =
        initial != NULL && !directory->has_token && !host->demands_tls &&
        (!gate->has_map || (map_of(gate)->node_count > 1 && err == Q_ENOTFOUND));
    const uint64_t now_ms = directory_now_ms(host->front->directory);
    follow_map(gate, now_ms);
    follow_time(gate, now_ms);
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
        follow_map(gate, now_ms);
    }
    if (now_ms >= gate->tick_at_ms) {
        tick(gate, now_ms);
    }
    const bool has_news = peer_login_has_news(&gate->login) || gate->has_news;
    if (has_news) {
        gate->host.greet_all(gate->host.context);
    }
    if ((has_news || gate->must_share) && gate->guard.has_secret) {
        share_with_cells(gate);
    }
    gate->has_news = false;
    gate->must_share = false;
    const struct secret *key = !gate->is_closed      ? &NO_KEY
                               : gate->guard.demands ? gate_secret(gate)
                                                     : NULL;
    known_passwords_turn(gate->host.front->directory, key != NULL ? key->bytes : NULL);
}

const struct peer_guard *gate_guard(const struct gate *gate)
{
    return &gate->guard;
}

const struct secret *gate_secret(const struct gate *gate)
{
    return gate->is_closed && has_own_secret(gate) ? &gate->secret.key : NULL;
}

void gate_receive_local(struct gate *gate, const struct frame *frame)
{
    struct cluster_secret secret;
    memcpy(&secret, frame->body.data, sizeof secret);
    const bool takes = gate->has_map
                           ? is_ours(gate, frame) && is_better(gate, &secret, secret.is_settled)
                           : frame->cluster_id != 0 || secret.is_settled > gate->secret.is_settled;
    if (takes) {
        keep_secret(gate, secret, secret.is_settled);
    } else if (has_own_secret(gate)) {
        const bool differs = memcmp(&secret, &gate->secret, sizeof secret) != 0;
        gate->must_share |=
            frame->cluster_id == 0 || (is_ours(gate, frame) && differs && !secret.is_settled);
    }
}
