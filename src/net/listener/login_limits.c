/* Limits on connections that have to log in and have not, so that they cannot crowd out the others.
 *
 * They are enforced by the listener's sweep and not on accept: a pool that opens hundreds of
 * connections at once is anonymous for a moment too. A connection whose login is being checked is
 * left alone, and an open TLS handshake has limits of its own. A client in a crowd may finish all
 * its other handshakes before it logs in, and gets the time for that until its place is needed.
 */
#include "base/os/heap.h"
#include "base/os/log.h"
#include "net/listener/listener_private.h"

#include <string.h>

/* Sweeps that a connection may be anonymous before it counts. They are counted and not timed,
 * because a loop that was held up has not read the logins either. */
#define GRACE_SWEEPS 4

struct host {
    struct in6_addr address;
    size_t count;
};

/* The connections that this sweep has kept, by host. */
struct tally {
    struct host *hosts; /* Owned; NULL until the first. Room for anonymous_max. */
    size_t host_count;
    size_t count;
};

static struct in6_addr address_of(const struct connection *connection)
{
    struct sockaddr_storage from = {0};
    struct in6_addr address = {0};
    int size = (int)sizeof from;
    (void)uv_tcp_getpeername(&connection->socket, (struct sockaddr *)&from, &size); /* Or zero. */
    if (from.ss_family == AF_INET6) {
        address = ((const struct sockaddr_in6 *)&from)->sin6_addr;
    } else {
        memcpy(&address, &((const struct sockaddr_in *)&from)->sin_addr, sizeof(struct in_addr));
    }
    return address;
}

/* False: it is one too many. */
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

/* A login that is being checked is no protection: a client could always have one under way. */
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
    /* The newest first: the oldest are the ones too many. Closing leaves the list as it is. */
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
