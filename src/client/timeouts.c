/* Detects expired requests, connections that fail to come up, and unresponsive nodes.
 *
 * A paused or partitioned node keeps its connections open. So a node that owes a reply and has been
 * quiet for a while is probed with a discovery connection. If it answers the probe, it is only busy
 * or waiting for an election, and we keep waiting. Otherwise its requests are sent elsewhere where
 * that is safe.
 */
#include "base/os/clock.h"
#include "client/handle.h"

#include <errno.h>

/* Timeout for connecting and setup, and for each reply on a discovery connection. */
#define CONNECT_MS 1000
/* Timeout for AUTH, which may queue behind the password hashing of other clients. */
#define LOGIN_MS 5000
/* Check interval while any reply is awaited. */
#define LOOK_EVERY_MS 100
/* How long a node may be quiet before it is probed. */
#define QUIET_MS 800

bool place_is_avoided(const struct place *place, uint64_t now_ms)
{
    bool is_silent = false;
    for (size_t i = 0; i < ROUTE_COUNT; i++) {
        is_silent =
            is_silent || (place->connections[i] != NULL && place->connections[i]->is_silent);
    }
    return is_silent || place->avoid_until_ms > now_ms;
}

/* ---- requests ---- */

static void note(uint64_t *earliest, uint64_t at_ms)
{
    *earliest = at_ms < *earliest ? at_ms : *earliest;
}

static void watch_requests(struct quorate *db, struct list *requests, uint64_t now_ms)
{
    struct list *link = requests->next;
    while (link != requests) {
        struct client_request *request = LIST_ITEM(link, struct client_request, link);
        link = link->next;
        if (request->deadline_ms > now_ms) {
            note(&db->look_at_ms, request->deadline_ms);
            continue;
        }
        if (request->why == NULL && db->trouble[0] != '\0') {
            request_explain(request, db->trouble);
        }
        /* A request that is still in a connection's output buffer will be sent anyway, so it counts
         * as in flight. */
        request_apply_action(db, request,
                             retry_after_deadline(&request->tries, request->connection != NULL));
    }
}

/* Completes the held requests when one reaches its deadline. They have their replies and lack only
 * the token, which then counts as lost. */
static void watch_held(struct quorate *db, struct node_connection *connection, uint64_t now_ms)
{
    for (struct list *link = connection->held.next; link != &connection->held; link = link->next) {
        const struct client_request *request = LIST_ITEM(link, struct client_request, link);
        if (request->deadline_ms <= now_ms) {
            db->lost_token = true;
            receive_release(db, connection);
            return;
        }
        note(&db->look_at_ms, request->deadline_ms);
    }
}

/* ---- connections ---- */

/* Marks a node's quiet connections as silent after a probe or a new connection got no answer. */
static void leave_place(struct quorate *db, struct place *place, uint64_t now_ms)
{
    for (size_t i = 0; i < ROUTE_COUNT; i++) {
        struct node_connection *connection = place->connections[i];
        if (connection != NULL && !connection_is_idle(connection) &&
            now_ms - connection->quiet_since_ms >= QUIET_MS) {
            on_connection_silent(db, connection);
        }
    }
}

/* Tries the host name's next address, since the node may listen on only one of them. Returns false
 * if that is not possible. */
static bool try_next_address(struct quorate *db,
                             struct node_connection *connection,
                             uint64_t now_ms)
{
    if (connection->transport.is_connected || connection->transport.next == NULL) {
        return false;
    }
    poll_forget(db, connection);
    connection->quiet_since_ms = now_ms;
    return transport_try_next(&connection->transport, ETIMEDOUT, db->trouble, sizeof db->trouble);
}

static void watch_connection(struct quorate *db,
                             struct node_connection *connection,
                             uint64_t now_ms)
{
    const uint64_t quiet_ms = now_ms - connection->quiet_since_ms;
    if (connection->is_discovery || !connection->is_ready) {
        const bool logs_in =
            connection_ticket(connection, connection->first_ticket)->kind == TICKET_LOGIN;
        if (quiet_ms >= (logs_in ? LOGIN_MS : CONNECT_MS) &&
            !try_next_address(db, connection, now_ms)) {
            on_connection_failed(db, connection, "it does not answer");
            leave_place(db, connection->place, now_ms);
        }
    } else if (connection->is_silent) {
        /* Closes it once no unrepeatable write waits on it. */
        on_connection_silent(db, connection);
    } else if (quiet_ms >= QUIET_MS && db->discovery == NULL) {
        db->next_teacher = (uint16_t)(connection->place - db->routes.places);
        db->wants_to_learn = true;
    }
}

void schedule_timeout_check(struct quorate *db)
{
    note(&db->look_at_ms, clock_monotonic_ms() + LOOK_EVERY_MS);
}

void check_timeouts(struct quorate *db)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms < db->look_at_ms) {
        return;
    }
    db->look_at_ms = UINT64_MAX;
    watch_requests(db, &db->waiting, now_ms);
    watch_requests(db, &db->out, now_ms);
    for (struct list *link = db->connections.next; link != &db->connections; link = link->next) {
        struct node_connection *connection = LIST_ITEM(link, struct node_connection, link);
        if (connection->is_dead) {
            continue;
        }
        watch_held(db, connection, now_ms);
        if (!connection_is_idle(connection)) {
            watch_connection(db, connection, now_ms);
            schedule_timeout_check(db);
        }
    }
}
