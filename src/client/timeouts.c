/* Time: requests that are late, connections that do not come about, nodes that fall silent.
 *
 * A node that is paused, or cut off, keeps its connections. One that owes an answer and has been
 * quiet for a while is therefore visited by a scout: if that is answered, the node is just busy, or
 * waits for an election, and its answer is waited for. If not, its requests go elsewhere as far as
 * they may. */
#include "base/os/clock.h"
#include "client/handle.h"

#include <errno.h>

/* To be connected and introduced; also for each answer to a scout. */
#define CONNECT_MS 1000
/* For AUTH, which may wait for the hashes of others. */
#define LOGIN_MS 5000
/* While anything is awaited. */
#define LOOK_EVERY_MS 100
/* Before a node is visited. */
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
        /* What the connection has not sent yet it will still send. */
        request_apply_action(db, request,
                             retry_after_deadline(&request->tries, request->connection != NULL));
    }
}

/* These are done; only a token is missing, and nobody waits for that longer than for the answer. */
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

/* A scout was not answered: so will others not be. */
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

/* A name may have an address where nobody is, before the one where the node is. */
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
        on_connection_silent(db, connection); /* What was waited for may be over. */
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
