/* Decides which connections a listener keeps when it is at its connection limit.
 *
 * If the listener has an overflow allowance, a new connection replaces the one that has been
 * inactive longest, provided that one is idle or waits in a long poll. A connection that was active
 * within `evict_after_ms` is never evicted: its client may be sending a request, and could not tell
 * whether the request was carried out. If there is no victim, the new connection becomes an
 * overflow connection, which may make one request.
 *
 * Without an overflow allowance, only stalled TLS handshakes and connections that have not logged
 * in are evicted, the oldest first. So clients without a certificate or a password cannot lock the
 * others out.
 */
#include "base/min_max.h"
#include "base/os/clock.h"
#include "net/listener/listener_private.h"

/* The most eviction candidates that are examined for one new connection. Each may cost a system
 * call. */
#define EVICTION_TRIES_MAX 256

static struct connection *connection_at(struct list *link)
{
    return LIST_ITEM(link, struct connection, pool_link);
}

static void join_pool(struct connection_pool *pool, struct connection *connection)
{
    connection->pool = pool;
    list_append(&pool->by_activity, &connection->pool_link);
    pool->count++;
}

void admission_add_candidate(struct connection *connection)
{
    if (list_is_empty(&connection->candidate_link)) {
        list_append(&connection->listener->candidates, &connection->candidate_link);
    }
}

void admission_release(struct connection *connection)
{
    list_remove(&connection->candidate_link);
    if (connection->pool != NULL) {
        list_remove(&connection->pool_link);
        connection->pool->count--;
        connection->pool = NULL;
    }
}

void admission_touch(struct connection *connection)
{
    if (connection->pool != NULL) {
        list_remove(&connection->pool_link);
        list_append(&connection->pool->by_activity, &connection->pool_link);
    }
}

/* Whether the connection has no pending replies and no unread input. */
static bool is_idle(const struct connection *connection)
{
    return !connection->listener->options.owner.is_busy(connection->session) &&
           connection_unwritten(connection) == 0 && !connection_has_unread_input(connection);
}

static bool evict_regular(struct listener *listener)
{
    const struct connection_owner *owner = &listener->options.owner;
    const uint64_t now_ms = clock_monotonic_ms();
    struct list *all = &listener->regular.by_activity;
    for (struct list *link = all->next; link != all; link = link->next) {
        struct connection *connection = connection_at(link);
        if (now_ms < connection_active_ms(connection) + listener->options.limits.evict_after_ms) {
            return false;
        }
        if (owner->is_polling(connection->session)) {
            admission_release(connection);
            connection_finish(connection);
            return true;
        }
        if (is_idle(connection)) {
            connection_close(connection);
            return true;
        }
    }
    return false;
}

/* The victim has had no request served, so it is sent the refusal as its answer. */
static bool evict_overflow(struct listener *listener)
{
    struct list *all = &listener->overflow.by_activity;
    for (struct list *link = all->next; link != all; link = link->next) {
        if (is_idle(connection_at(link))) {
            connection_refuse(connection_at(link));
            return true;
        }
    }
    return false;
}

/* Evicts a stalled handshake or a connection that has not logged in. Candidates that may stay for
 * now move to the end of the list; those that have logged in are removed from it. */
static bool evict_candidate(struct listener *listener)
{
    size_t tries_left = min_u64(listener->stats.serving, EVICTION_TRIES_MAX);
    while (tries_left > 0 && !list_is_empty(&listener->candidates)) {
        struct connection *connection =
            LIST_ITEM(listener->candidates.next, struct connection, candidate_link);
        const bool has_handshake = connection->handshake_by_ms != 0;
        list_remove(&connection->candidate_link);
        if (!has_handshake && !connection_is_anonymous(connection)) {
            continue;
        }
        if (has_handshake ? connection_tls_evict(connection) : anonymous_evict(connection)) {
            return true;
        }
        admission_add_candidate(connection);
        tries_left--;
    }
    return false;
}

bool admission_admit(struct connection *connection)
{
    struct listener *listener = connection->listener;
    const struct connection_limits *limits = &listener->options.limits;
    if (limits->overflow_max == 0) {
        return listener->stats.open <= limits->connections_max || evict_candidate(listener) ||
               listener->stats.open <= limits->connections_max + limits->reserved_max;
    }
    if (listener->regular.count >= limits->connections_max && evict_regular(listener)) {
        listener->stats.evicted++;
    }
    if (listener->regular.count < limits->connections_max) {
        join_pool(&listener->regular, connection);
        return true;
    }
    if (listener->overflow.count >= limits->overflow_max && !evict_overflow(listener)) {
        return false;
    }
    join_pool(&listener->overflow, connection);
    return true;
}
