/* Limits the connections that must log in and have not yet ("anonymous" connections), so that they
 * cannot crowd out the others.
 *
 * The limits are enforced by the listener's sweep and not on accept, because a client pool that
 * opens hundreds of connections at once is briefly anonymous too. A connection whose login is being
 * checked is left alone, and an open TLS handshake has its own limits. A client that opens many TLS
 * connections may finish all their handshakes before it logs in, so it gets extra time unless its
 * place is needed.
 */
#include "base/os/heap.h"
#include "base/os/log.h"
#include "net/listener/listener_private.h"

#include <string.h>

/* The sweeps for which a connection may be anonymous before the limits apply. This is a count and
 * not a time, because a loop that was stalled has not read the logins either. */
#define GRACE_SWEEPS 4

struct host {
    struct in6_addr address;
    size_t count;
};

/* The connections that this sweep has kept, by host. */
struct tally {
    struct host *hosts; /* Owned; NULL until first used. Has room for anonymous_max. */
    size_t host_count;
    size_t count;
};

static struct in6_addr address_of(const struct connection *connection)
{
    struct sockaddr_storage from = {0};
    struct in6_addr address = {0};
    int size = (int)sizeof from;
    /* Or it stays zero. */
    (void)uv_tcp_getpeername(&connection->socket, (struct sockaddr *)&from, &size);
    if (from.ss_family == AF_INET6) {
        address = ((const struct sockaddr_in6 *)&from)->sin6_addr;
    } else {
        memcpy(&address, &((const struct sockaddr_in *)&from)->sin_addr, sizeof(struct in_addr));
    }
    return address;
}

/* Counts the connection. Returns false if it exceeds the total limit or the limit per host. */
static bool admit_anonymous(struct tally *tally, const struct connection *connection)
{
    const struct connection_limits *limits = &connection->listener->options.limits;
    if (tally->count == limits->anonymous_max) {
        return false;
    }
    if (tally->hosts == NULL) {
        tally->hosts = heap_alloc(limits->anonymous_max * sizeof *tally->hosts);
    }
    const struct in6_addr address = address_of(connection);
    size_t i = 0;
    while (i < tally->host_count &&
           memcmp(&tally->hosts[i].address, &address, sizeof address) != 0) {
        i++;
    }
    if (i == tally->host_count) {
        tally->hosts[tally->host_count++].address = address;
    }
    if (tally->hosts[i].count == limits->anonymous_per_host_max) {
        return false;
    }
    tally->hosts[i].count++;
    tally->count++;
    return true;
}

bool connection_is_anonymous(const struct connection *connection)
{
    const struct connection_owner *owner = &connection->listener->options.owner;
    return connection->session != NULL && owner->is_anonymous != NULL &&
           owner->is_anonymous(connection->session);
}

/* A login that is being checked does not prevent eviction, because a client could always have one
 * in progress. */
bool anonymous_evict(struct connection *connection)
{
    if (connection->anonymous_sweeps < GRACE_SWEEPS) {
        return false;
    }
    connection->listener->stats.silent_closed++;
    connection_close(connection);
    return true;
}

void anonymous_sweep(struct listener *listener, uint64_t now_ms)
{
    const struct listener_options *options = &listener->options;
    struct tally tally = {0};
    size_t closed = 0;
    /* Go from newest to oldest, so that the oldest are the ones above the limit. Closing does not
     * change the list. */
    for (struct list *link = listener->connections.previous; link != &listener->connections;
         link = link->previous) {
        struct connection *connection = LIST_ITEM(link, struct connection, link);
        if (connection->handshake_by_ms != 0 || !connection_is_anonymous(connection)) {
            connection->anonymous_sweeps = 0;
        } else if (connection->anonymous_sweeps < GRACE_SWEEPS) {
            connection->anonymous_sweeps++;
            admission_add_candidate(connection);
        } else if (now_ms >= connection->crowd_until_ms &&
                   !options->owner.is_busy(connection->session) &&
                   (now_ms >= connection->moved_ms + options->limits.anonymous_ms ||
                    !admit_anonymous(&tally, connection))) {
            connection_close(connection);
            closed++;
        }
    }
    heap_free(tally.hosts);
    if (closed > 0) {
        listener->stats.silent_closed += closed;
        log_event(LOG_INFO, "client_closed", "reason=\"did not log in\" count=%zu", closed);
    }
}
