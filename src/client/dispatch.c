/* Sends requests: chooses the node and the connection, and adds the level, request id and causal
 * tokens to each command. */
#include "base/os/clock.h"
#include "client/handle.h"

#include <stdio.h>

static const char *level_text(int level)
{
    static const char *const texts[] = {"",       "linearizable", "causal", "all",
                                        "quorum", "one",          "local"};
    return texts[level];
}

/* ---- connections ---- */

/* Sends CLIENT ON-ERROR. After an error the node then refuses the following commands until this is
 * sent again, so that they cannot overtake a retried request. The mode is STRICT, but HALT in
 * leaderless keyspaces, whose writes are never repeated after a lost reply. */
static void resume(const struct quorate *db, struct node_connection *connection)
{
    connection->resumed_at = connection->next_ticket;
    connection->is_halted = false;
    connection_ask(connection, TICKET_NOTE,
                   (const char *[]){"CLIENT", "ON-ERROR",
                                    db->keyspace.is_leaderless ? "HALT" : "STRICT", NULL});
}

/* Queues the setup commands of a new connection. No request is sent until they are answered, so
 * that none ends up in the wrong keyspace. */
static void introduce(const struct quorate *db, struct node_connection *connection)
{
    char number[8];
    (void)snprintf(number, sizeof number, "%u", (unsigned)db->keyspace.number);
    connection_ask(connection, TICKET_NOTE,
                   (const char *[]){"CLIENT", "SETINFO", "LIB-NAME", "libquorate", NULL});
    connection_ask(connection, TICKET_NOTE,
                   (const char *[]){"CLIENT", "TRAILING-OPTIONS", "ON", NULL});
    resume(db, connection);
    if (connection->route == ROUTE_DIRECT) {
        /* The only effect of ASKING is that the node replies MOVED instead of forwarding. */
        connection_ask(connection, TICKET_SETUP, (const char *[]){"ASKING", NULL});
    }
    connection_ask(connection, TICKET_SETUP, (const char *[]){"SELECT", number, NULL});
    /* The number may have been reused by another keyspace. */
    connection_ask(connection, TICKET_CHECK, (const char *[]){"INFO", "keyspace", NULL});
}

/* Queues PING and AUTH. Any reply to PING shows that the node is alive; only then does the longer
 * login timeout apply. */
static void log_in(const struct quorate *db, struct node_connection *connection)
{
    connection_ask(connection, TICKET_NOTE, (const char *[]){"PING", NULL});
    connection_ask(connection, TICKET_LOGIN,
                   (const char *[]){"AUTH", db->user, db->password, NULL});
}

struct node_connection *dispatch_connect(struct quorate *db, struct place *place, enum route route)
{
    struct node_connection *connection = NULL;
    if (db->lacks_tls) {
        (void)snprintf(db->trouble, sizeof db->trouble, "quorate_set_tls has failed");
    } else {
        connection = connection_new(place, route, db->tls, db->trouble, sizeof db->trouble);
    }
    if (connection == NULL) {
        place->failures++;
        place->avoid_until_ms = clock_monotonic_ms() + 1000;
        return NULL;
    }
    connection->number = ++db->connection_count;
    connection->quiet_since_ms = clock_monotonic_ms();
    list_append(&db->connections, &connection->link);
    if (db->user[0] != '\0') {
        log_in(db, connection);
    }
    schedule_timeout_check(db);
    return connection;
}

/* Returns the node's connection of that kind, opening one if needed. It may still be connecting.
 * NULL on failure. */
static struct node_connection *reach(struct quorate *db, uint16_t at, enum route route)
{
    struct place *place = &db->routes.places[at];
    if (place->connections[route] == NULL) {
        place->connections[route] = dispatch_connect(db, place, route);
        if (place->connections[route] != NULL) {
            introduce(db, place->connections[route]);
        }
    }
    return place->connections[route];
}

/* ---- choosing a node ---- */

/* Chooses a node for a request that does not go to a known leader. Prefers the node used last time,
 * to keep few connections open. A node that failed recently is a worse choice, and `shunned` is the
 * last resort. */
static uint16_t find_home(struct quorate *db, uint16_t shunned, uint64_t now_ms)
{
    const size_t count = db->routes.count;
    uint16_t found = PLACE_NONE;
    uint32_t found_rank = UINT32_MAX;
    for (size_t i = 0; i < count && found_rank > 0; i++) {
        const uint16_t at = (uint16_t)((db->home + i) % count);
        const struct place *place = &db->routes.places[at];
        const uint32_t rank = (at == shunned ? 2U : 0U) + (place->failures > 0 ? 1U : 0U);
        if ((place->is_member || place->is_seed) && rank < found_rank &&
            !place_is_avoided(place, now_ms)) {
            found = at;
            found_rank = rank;
        }
    }
    if (found_rank == 0) {
        db->home = found;
    }
    return found;
}

/* Returns the connection for a request, which may not be ready yet; NULL if none is available. */
static struct node_connection *choose(struct quorate *db,
                                      const struct client_request *request,
                                      uint64_t now_ms)
{
    /* Only one connection can keep order across shards, so a pipeline stays with one node. */
    const bool is_alone = db->unfinished.next == db->unfinished.previous;
    const bool is_routed = order_slot(db, request) != SLOT_NONE &&
                           (is_alone || db->keyspace.orders_by_shard || db->routes.run_count == 1);
    const uint16_t leader = is_routed ? db->routes.leaders[request->slot] : PLACE_NONE;
    /* After 5 redirects in a row, give up on direct routing and let a node forward the request. */
    if (leader != PLACE_NONE && leader != request->shunned && request->moved_count < 5 &&
        !place_is_avoided(&db->routes.places[leader], now_ms)) {
        struct node_connection *direct = reach(db, leader, ROUTE_DIRECT);
        /* Reconnect to a leader that was unreachable, but do not wait for it: its address may not
         * be reachable from this client. */
        if (direct != NULL && (direct->is_ready || db->routes.places[leader].failures == 0)) {
            return direct;
        }
    }
    const uint16_t home = find_home(db, request->shunned, now_ms);
    const bool is_cluster = request->name == &command_rows[CMD_CLUSTER];
    return home != PLACE_NONE ? reach(db, home, is_cluster ? ROUTE_DIRECT : ROUTE_PLAIN) : NULL;
}

/* ---- commands ---- */

/* Makes a request id: <unix ms>-<24 hex digits unique to the handle>_<counter>, with at most 40
 * characters after the first '-'. */
static void make_id(struct quorate *db, struct client_request *request)
{
    const uint64_t now_ms = clock_wall_ms() + (uint64_t)db->clock_ahead_ms;
    (void)snprintf(request->id, sizeof request->id, "%llu-%016llx%08llx_%llx",
                   (unsigned long long)now_ms, (unsigned long long)db->random[0],
                   (unsigned long long)(db->random[1] & 0xffffffff),
                   (unsigned long long)(++db->id_count & 0xffffffffffff));
}

/* Returns the consistency level to send with the request; QUORATE_LEVEL_DEFAULT = send none. */
static int level_of(const struct quorate *db, const struct client_request *request)
{
    int level = request->level;
    if (level == QUORATE_LEVEL_DEFAULT && (!request->tries.writes || db->keyspace.is_leaderless)) {
        level = request->handle_level;
    }
    /* `lost_token` means that a request completed without its causal token, so the handle no longer
     * knows all that it has seen. Causal reads then become linearizable, which is never too
     * stale. */
    const bool is_blind = db->lost_token && !db->keyspace.is_leaderless && !request->tries.writes;
    return is_blind && (level == QUORATE_CAUSAL ||
                        (level == QUORATE_LEVEL_DEFAULT && db->keyspace.is_causal))
               ? QUORATE_LINEARIZABLE
               : level;
}

static void write_request(struct quorate *db,
                          struct node_connection *connection,
                          struct client_request *request)
{
    const struct encoded_command *command = &request->command;
    const bool has_options =
        request->name != NULL &&
        command_line_accepts_options(request->name, &request->destination, db->keyspace.number);
    const int level =
        has_options && !command->has_level ? level_of(db, request) : QUORATE_LEVEL_DEFAULT;
    if (has_options && request->tries.writes && !db->keyspace.is_leaderless && !command->has_id &&
        request->id[0] == '\0') {
        make_id(db, request);
        request->has_made_id = true;
    }
    const struct added_options added = {
        .level = level != QUORATE_LEVEL_DEFAULT ? level_text(level) : NULL,
        .max_stale_ms = level == QUORATE_LOCAL ? request->max_stale_ms : 0,
        .id = request->id[0] != '\0' ? request->id : NULL};
    struct byte_queue *out = &connection->out;
    byte_queue_append(out, byte_queue_bytes(&request->before));
    for (size_t i = 0; i < request->before_count; i++) {
        connection_expect(connection, TICKET_QUEUED, NULL);
    }
    encode_append(command, &added, out);
    request->tries.is_repeatable = !request->tries.writes || added.id != NULL || command->has_id;
}

/* ---- causality ---- */

static void write_tokens(struct quorate *db, struct node_connection *connection)
{
    for (size_t i = 0; i < db->tokens.count; i++) {
        const struct token_text *token = &db->tokens.texts[i];
        if (token->number > connection->given && token->source != connection->number) {
            connection_ask(connection, TICKET_AFTER,
                           (const char *[]){"Q.AFTER", token->text, NULL});
            connection_ticket(connection, connection->next_ticket - 1)->token = token->number;
        }
    }
    connection->given = db->tokens.last_number;
}

static void ask_for_token(struct node_connection *connection)
{
    connection_ask(connection, TICKET_TOKEN, (const char *[]){"Q.TOKEN", NULL});
    connection_ticket(connection, connection->next_ticket - 1)->token = connection->given;
    connection->has_more = false;
}

void dispatch_keep_tokens(struct quorate *db)
{
    if (db->keeps_tokens) {
        return;
    }
    db->keeps_tokens = true;
    for (struct list *link = db->connections.next; link != &db->connections; link = link->next) {
        struct node_connection *connection = LIST_ITEM(link, struct node_connection, link);
        connection->awaits_token = connection->has_more && !connection->is_dead;
    }
}

/* Returns false while a connection has yet to return the causal token for requests that it carried
 * before dispatch_keep_tokens was called. No request may be sent until then. */
static bool has_all_tokens(const struct quorate *db)
{
    for (struct list *link = db->connections.next; link != &db->connections; link = link->next) {
        const struct node_connection *connection = LIST_ITEM(link, struct node_connection, link);
        if (connection->awaits_token) {
            return false;
        }
    }
    return true;
}

/* Holds back the program's Q.TOKEN while some completed request is covered by no token
 * (`lost_token`), because the reply must cover everything the handle did. Returns false if the
 * request must wait for token_recovery.c, or was failed because recovery is impossible. */
static bool may_have_token(struct quorate *db, struct client_request *request)
{
    const bool is_token =
        request->name == &command_rows[CMD_Q_TOKEN] && request->command.word_count == 1;
    if (!is_token || !db->lost_token) {
        return true;
    }
    if (!token_recovery_begin(db)) {
        db->lost_token = db->keyspace.has_slots && !db->keyspace.is_leaderless;
        request_explain(request, "a connection broke before its token was taken: read again what "
                                 "matters, then ask for the token again");
        request_complete(db, request, QUORATE_UNAVAILABLE, NULL);
    }
    return false;
}

/* ---- sending waiting requests ---- */

static void send_request(struct quorate *db,
                         struct node_connection *connection,
                         struct client_request *request)
{
    if (db->keeps_tokens) {
        write_tokens(db, connection);
    }
    write_request(db, connection, request);
    connection_expect(connection, TICKET_REQUEST, request);
    connection->has_more = true;
    request->connection = connection;
    request->ticket = connection->next_ticket - 1;
    request->try_count++;
    list_remove(&request->link);
    list_append(&db->out, &request->link);
}

/* Writes every connection's pending output, appending Q.TOKEN where tokens are kept. */
static void flush(struct quorate *db)
{
    for (struct list *link = db->connections.next; link != &db->connections; link = link->next) {
        struct node_connection *connection = LIST_ITEM(link, struct node_connection, link);
        if (connection->is_dead || !connection->transport.is_connected) {
            poll_register(db, connection);
            continue;
        }
        if (db->keeps_tokens && connection->has_more && connection_has_room(connection, 1)) {
            ask_for_token(connection);
        }
        if (!connection_is_idle(connection)) {
            schedule_timeout_check(db);
        }
        const uint64_t sent = connection->sent;
        if (connection->out.has_failed) {
            on_connection_failed(db, connection, "out of memory");
        } else if (!connection_send(connection)) {
            on_connection_broken(db, connection);
        } else if (connection->sent != sent) {
            connection->quiet_since_ms = clock_monotonic_ms();
        }
        poll_register(db, connection);
    }
}

void dispatch_request(struct quorate *db,
                      struct client_request *request,
                      struct node_connection *only,
                      bool may_forward,
                      uint64_t now_ms)
{
    if (request->not_before_ms > now_ms || !may_have_token(db, request)) {
        return;
    }
    const bool follows =
        may_forward && only != NULL && only->route == ROUTE_PLAIN && !only->is_silent;
    struct node_connection *connection = follows ? only : choose(db, request, now_ms);
    if (connection != NULL && (only == NULL || connection == only) && connection->is_ready &&
        !connection->is_halted &&
        connection_has_room(connection, db->tokens.count + request->before_count + 2)) {
        send_request(db, connection, request);
    }
}

static void resume_halted(struct quorate *db)
{
    for (struct list *link = db->connections.next; link != &db->connections; link = link->next) {
        struct node_connection *connection = LIST_ITEM(link, struct node_connection, link);
        if (connection->is_halted && connection->is_ready && !connection->is_dead &&
            connection_has_room(connection, 1)) {
            resume(db, connection);
        }
    }
}

void dispatch(struct quorate *db)
{
    if (!list_is_empty(&db->waiting) && db->has_learnt &&
        (!db->keeps_tokens || has_all_tokens(db))) {
        resume_halted(db);
        order_dispatch(db, clock_monotonic_ms());
    }
    flush(db);
}
