#include "net/listener/sender_queue.h"

#include "base/min_max.h"
#include "base/os/clock.h"
#include "net/listener/listener_private.h"

/* The longest wait in a queue that does not move. */
#define PATIENCE_MS 10000

static bool is_queued(const struct connection *connection)
{
    return connection->sender.joined_ms != 0;
}

static bool request_fits(const struct connection *connection, size_t size)
{
    const struct budget *budget = connection->listener->options.budget;
    const size_t counted = max_u64(connection->held.size, BUDGET_FREE);
    if (size <= counted) {
        return true;
    }
    const size_t wanted = budget->used + (size - counted);
    const size_t most = budget->limit - budget->limit / REPLIES_PART;
    return wanted <= most || wanted <= most + budget_stalled_size(budget);
}

/* Whether the connection may wait in the queue. Replies and read-ahead input must always count
 * against the budget. */
static bool may_wait(const struct connection *connection)
{
    const struct connection_owner *owner = &connection->listener->options.owner;
    if (connection->sender.has_replied || connection->sender.is_overdue ||
        connection_unwritten(connection) > 0 || !read_ahead_is_empty(&connection->ahead)) {
        return false;
    }
    return is_queued(connection) ||
           (owner->is_mid_command(connection->session) && !connection_is_anonymous(connection));
}

size_t sender_queue_count(struct connection *connection, size_t size)
{
    struct sender_place *place = &connection->sender;
    struct sender_queue *queue = &connection->listener->senders;
    const bool waits = !request_fits(connection, size) && may_wait(connection);
    if (waits && !is_queued(connection)) {
        place->joined_ms = max_u64(clock_monotonic_ms(), 1);
        list_append(&queue->connections, &place->link);
    } else if (!waits && is_queued(connection)) {
        queue->moved_ms = place->is_overdue ? queue->moved_ms : clock_monotonic_ms();
        sender_queue_leave(connection);
    }
    place->is_overdue &= !place->has_replied;
    place->has_replied = false;
    /* A waiting connection must stay among the budget's holders, because only their ledger claims
     * are polled. */
    return waits ? max_u64(connection->held.size, BUDGET_FREE + 1) : size;
}

bool sender_queue_holds_back(const struct connection *connection)
{
    return is_queued(connection) &&
           connection->listener->senders.connections.next != &connection->sender.link;
}

void sender_queue_check(struct connection *connection, uint64_t now_ms)
{
    if (!is_queued(connection)) {
        return;
    }
    struct sender_queue *queue = &connection->listener->senders;
    if (sender_queue_holds_back(connection)) {
        connection->heard_ms = now_ms; /* The client is not to blame for the silence. */
    } else if (connection->awaits_memory) {
        queue->moved_ms = now_ms; /* The ledger bounds that wait. */
    }
    connection->sender.is_overdue =
        now_ms >= max_u64(connection->sender.joined_ms, queue->moved_ms) + PATIENCE_MS;
    connection_wake(connection);
}

void sender_queue_leave(struct connection *connection)
{
    if (!is_queued(connection)) {
        return;
    }
    connection->sender.joined_ms = 0;
    list_remove(&connection->sender.link);
    struct list *first = list_first(&connection->listener->senders.connections);
    if (first != NULL) {
        connection_wake(LIST_ITEM(first, struct connection, sender.link));
    }
}
