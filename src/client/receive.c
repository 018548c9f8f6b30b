/* Matches replies to their commands, and retries or fails the requests of broken connections. */
#include "base/err.h"
#include "base/os/clock.h"
#include "client/handle.h"
#include "client/reply.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* A failed node is avoided for 50 ms, doubling with each failure up to 1.6 s. */
#define AVOID_FIRST_MS UINT64_C(50)
#define AVOID_STEPS    5

#define NO_NODE "it does not answer as a node of Quorate does"

/* ---- requests ---- */

static void follow_redirect(struct quorate *db,
                            struct client_request *request,
                            const struct quorate_reply *reply)
{
    const bool is_known = routes_moved(&db->routes, reply_text(reply));
    request->moved_count++;
    db->wants_to_learn = true;
    request_requeue(db, request, is_known && request->moved_count < 3 ? 0 : 20);
}

static void check_error(struct quorate *db,
                        struct node_connection *connection,
                        struct client_request *request,
                        const struct quorate_reply *reply)
{
    const enum retry_action action = retry_after_reply(&request->tries, reply);
    if (action == RETRY_MOVED) {
        follow_redirect(db, request, reply);
        return;
    }
    if (reply_has_prefix(reply, "ERR the keyspace was dropped")) { /* It may have been recreated. */
        db->has_learnt = false;
        connection->is_outdated = true;
    }
    request_explain(request, quorate_reply_bytes(reply).data);
    if (action != RETRY_HALTED) {
        request->shunned = (uint16_t)(connection->place - db->routes.places);
    }
    db->wants_to_learn = db->wants_to_learn || reply_has_prefix(reply, "CLUSTERDOWN");
    request_apply_action(db, request, action);
}

static void take_reply(struct quorate *db,
                       struct node_connection *connection,
                       struct client_request *request,
                       struct quorate_reply *reply)
{
    request->connection = NULL;        /* Its ticket has been consumed. */
    if (connection->refusal != NULL) { /* The error that caused EXECABORT is more informative. */
        quorate_reply_free(reply);
        reply = connection->refusal;
        connection->refusal = NULL;
    }
    if (quorate_reply_type(reply) == QUORATE_ERROR) {
        check_error(db, connection, request, reply);
        quorate_reply_free(reply);
    } else if (db->keeps_tokens) {
        request->reply = reply;
        request->holder = connection;
        list_remove(&request->link);
        list_append(&connection->held, &request->link);
    } else {
        request_complete(db, request, QUORATE_OK, reply);
    }
}

/* ---- tokens ---- */

void receive_release(struct quorate *db, struct node_connection *connection)
{
    struct list *link = list_first(&connection->held);
    while (link != NULL) {
        struct client_request *request = LIST_ITEM(link, struct client_request, link);
        request_complete(db, request, QUORATE_OK, request->reply);
        link = list_first(&connection->held);
    }
}

/* Stores a reply to Q.TOKEN and completes the held requests. On failure returns false and sets
 * *out_why. */
static bool take_token(struct quorate *db,
                       struct node_connection *connection,
                       uint64_t known,
                       const struct quorate_reply *reply,
                       const char **out_why)
{
    const struct bytes text = reply_text(reply);
    if (quorate_reply_type(reply) != QUORATE_BYTES || text.size > TOKEN_LENGTH_MAX) {
        *out_why = NO_NODE;
        return false;
    }
    if (!tokens_add(&db->tokens, connection->number, known, text)) {
        *out_why = "out of memory";
        return false;
    }
    connection->awaits_token = false;
    receive_release(db, connection);
    return true;
}

/* Drops a token that a node has refused, as after a zone failover. Returns false if a read was sent
 * behind it: that may miss what the token stood for, and must be repeated as a linearizable one. */
static bool drop_token(struct quorate *db, struct node_connection *connection, uint64_t number)
{
    tokens_drop(&db->tokens, number);
    db->lost_token = true;
    for (uint64_t i = connection->first_ticket; i < connection->next_ticket; i++) {
        const struct client_request *request = connection_ticket(connection, i)->request;
        if (request != NULL && !request->tries.writes) {
            return db->keyspace.is_leaderless || connection->is_halted;
        }
    }
    return true;
}

/* ---- replies ---- */

/* Records an error reply, with the node's address, as the last connection error. */
static void note_trouble(struct quorate *db,
                         const struct node_connection *connection,
                         const struct quorate_reply *reply)
{
    (void)snprintf(db->trouble, sizeof db->trouble, "%s: %s", connection->place->address,
                   (const char *)quorate_reply_bytes(reply).data);
}

/* Returns true, and records the error, if the reply shows that the node rejects a new
 * connection. */
static bool is_turned_away(struct quorate *db,
                           const struct node_connection *connection,
                           enum ticket_kind kind,
                           const struct quorate_reply *reply)
{
    const bool is_needed = kind != TICKET_NOTE && kind != TICKET_TIME;
    const bool is_denied =
        is_needed && (reply_has_prefix(reply, "WRONGPASS") || reply_has_prefix(reply, "NOAUTH") ||
                      reply_has_prefix(reply, "NOPERM"));
    /* The node sends the client limit error unprompted, just before it closes the connection. */
    if (!is_denied && !reply_has_prefix(reply, "ERR max number of clients")) {
        return false;
    }
    note_trouble(db, connection, reply);
    if (is_denied) { /* All nodes have the same users. */
        requests_refuse_waiting(db, db->trouble);
    }
    return true;
}

/* Handles one reply according to its ticket, and takes ownership of it. Returns false and sets
 * *out_why if the connection must be closed. */
static bool dispatch_reply(struct quorate *db,
                           struct node_connection *connection,
                           const struct ticket *ticket,
                           struct quorate_reply *reply,
                           const char **out_why)
{
    bool is_fine = true;
    if (!connection->is_ready && is_turned_away(db, connection, ticket->kind, reply)) {
        quorate_reply_free(reply);
        *out_why = db->trouble;
        return false;
    }
    if (quorate_reply_type(reply) == QUORATE_ERROR && retry_is_halted(reply) &&
        connection->first_ticket > connection->resumed_at) {
        connection->is_halted = true;
    }
    switch (ticket->kind) {
    case TICKET_REQUEST:
        if (ticket->request != NULL) {
            take_reply(db, connection, ticket->request, reply);
            return true;
        }
        quorate_reply_free(connection->refusal);
        connection->refusal = NULL;
        break;
    case TICKET_QUEUED:
        if (quorate_reply_type(reply) == QUORATE_ERROR && connection->refusal == NULL) {
            connection->refusal = reply;
            return true;
        }
        break;
    case TICKET_NOTE: break;
    case TICKET_LOGIN:
    case TICKET_SETUP:
        if (quorate_reply_type(reply) == QUORATE_ERROR) {
            note_trouble(db, connection, reply);
            *out_why = db->trouble;
            is_fine = false;
        }
        break;
    case TICKET_CHECK:
        if (!discovery_is_same_keyspace(db, reply)) {
            db->has_learnt = false;
            *out_why = "the keyspace has changed";
            is_fine = false;
        } else if (connection_is_idle(connection)) {
            connection->is_ready = true;
            connection->place->failures = 0;
        }
        break;
    case TICKET_TOKEN: is_fine = take_token(db, connection, ticket->token, reply, out_why); break;
    case TICKET_AFTER:
        *out_why = "it has refused a causal token";
        is_fine =
            quorate_reply_type(reply) != QUORATE_ERROR || drop_token(db, connection, ticket->token);
        break;
    case TICKET_KEYSPACES:
    case TICKET_TIME:
    case TICKET_SLOTS: discovery_take_reply(db, connection, ticket->kind, reply); break;
    }
    quorate_reply_free(reply);
    return is_fine;
}

void receive_replies(struct quorate *db, struct node_connection *connection)
{
    while (!connection->is_dead) {
        const struct bytes in = byte_queue_bytes(&connection->in);
        const int result = resp_reply_scan(&connection->scanner, in);
        if (result == Q_EAGAIN) {
            return;
        }
        if (result != Q_OK || connection_is_idle(connection)) {
            on_connection_failed(db, connection, NO_NODE);
            return;
        }
        struct quorate_reply *reply = reply_of(in, &connection->scanner);
        if (reply == NULL) {
            on_connection_failed(db, connection, "out of memory");
            return;
        }
        byte_queue_consume(&connection->in, connection->scanner.size);
        connection->scanner = (struct resp_reply_scanner){0};
        const struct ticket ticket = *connection_ticket(connection, connection->first_ticket);
        connection->first_ticket++;
        const char *why = "the keyspace was dropped";
        if (!dispatch_reply(db, connection, &ticket, reply, &why) || connection->is_outdated) {
            on_connection_failed(db, connection, why);
        }
    }
}

/* ---- failures ---- */

/* Handles held requests, which were answered but whose token has not arrived, when the connection
 * has failed (`is_over`) or is silent. Returns how many remain held. */
static size_t lose_held(struct quorate *db, struct node_connection *connection, bool is_over)
{
    size_t kept = 0;
    struct list *link = connection->held.next;
    while (link != &connection->held) {
        struct client_request *request = LIST_ITEM(link, struct client_request, link);
        link = link->next;
        if (request->tries.is_repeatable) { /* A retry gets the same reply, and a token. */
            request->tries.is_in_doubt = request->tries.writes;
            request_requeue(db, request, 0);
        } else if (is_over) {
            db->lost_token = true;
            request_complete(db, request, QUORATE_OK, request->reply);
        } else {
            kept++;
        }
    }
    return kept;
}

static size_t fail_pending(struct quorate *db, struct node_connection *connection, bool is_over)
{
    size_t kept = 0;
    for (uint64_t i = connection->first_ticket; i < connection->next_ticket; i++) {
        const struct ticket ticket = *connection_ticket(connection, i);
        if (ticket.request == NULL) {
            continue;
        }
        if (!is_over && !ticket.request->tries.is_repeatable) {
            kept++;
            continue;
        }
        /* A partly sent command is never executed, but it is certain to stay partial only if the
         * connection is closed. */
        const bool was_sent = !is_over || ticket.ends_at <= connection->sent;
        request_explain(ticket.request, db->trouble);
        request_apply_action(db, ticket.request,
                             retry_after_loss(&ticket.request->tries, was_sent));
    }
    return kept;
}

void on_connection_silent(struct quorate *db, struct node_connection *connection)
{
    connection->is_silent = true;
    if (lose_held(db, connection, false) + fail_pending(db, connection, false) == 0) {
        on_connection_failed(db, connection, "it has fallen silent");
    }
}

void on_connection_failed(struct quorate *db, struct node_connection *connection, const char *why)
{
    char text[ERROR_SIZE];
    if (connection->is_dead) {
        return;
    }
    struct place *place = connection->place;
    if (why != db->trouble) {
        (void)snprintf(text, sizeof text, "%s: %s", place->address, why);
        memcpy(db->trouble, text, sizeof text);
    }
    db->lost_token =
        db->lost_token || connection->awaits_token || (!db->keeps_tokens && connection->has_more);
    connection->is_dead = true;
    connection->awaits_token = false;
    (void)lose_held(db, connection, true);
    (void)fail_pending(db, connection, true);
    if (connection == db->discovery) {
        db->discovery = NULL;
    } else {
        place->connections[connection->route] = NULL;
    }
    const uint32_t steps = place->failures < AVOID_STEPS ? place->failures : AVOID_STEPS;
    place->avoid_until_ms = clock_monotonic_ms() + (AVOID_FIRST_MS << steps);
    place->failures++;
    db->wants_to_learn = true;
}

void on_connection_broken(struct quorate *db, struct node_connection *connection)
{
    on_connection_failed(db, connection, transport_failure(&connection->transport, errno));
}
