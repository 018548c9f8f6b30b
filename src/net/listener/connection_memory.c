#include "net/listener/connection_memory.h"

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/resources/ledger.h"
#include "net/listener/listener_private.h"

/* Copies of a request in memory: the input, the request, the log buffer and a peer message. */
#define REQUEST_COPIES 4
/* A reader counts as slow when its replies have made no progress for SLOW_MS, and may be closed
 * after STUCK_MS. */
#define SLOW_MS  100
#define STUCK_MS 2000
/* The longest that a command waits for a large reply that is making progress. */
#define DRAIN_MS 10000

static struct connection *connection_at(struct list *link)
{
    return LIST_ITEM(link, struct connection, held.link);
}

static ledger_claim_id claim_for(const struct connection *connection)
{
    return ledger_claim_of(CLAIM_INPUT, (uint64_t)connection_descriptor(connection));
}

/* About the size of the input buffer, which doubles as a request arrives; 0 between requests. */
static size_t input_size(const struct connection *connection)
{
    const struct connection_owner *owner = &connection->listener->options.owner;
    if (!owner->is_mid_command(connection->session)) {
        return 0;
    }
    return owner->memory(connection->session) - owner->output(connection->session)->capacity;
}

void connection_reserve_request(struct connection *connection, size_t held_size)
{
    struct budget *budget = connection->listener->options.budget;
    const size_t small_max = budget->ledger->room / 2;
    const size_t size =
        held_size > small_max && !sender_queue_holds_back(connection) ? input_size(connection) : 0;
    if (size <= small_max) {
        connection_release_request(connection);
    } else if (size > connection->reserved_size + connection->reserved_size / 2) {
        /* The grant is not renewed, so a slow sender cannot block others for long. */
        connection->awaits_memory =
            !ledger_reserve(budget->ledger, claim_for(connection), REQUEST_COPIES * size, 0);
        connection->reserved_size = connection->awaits_memory ? 0 : size;
        budget->has_waiters |= connection->awaits_memory;
    }
}

void connection_release_request(struct connection *connection)
{
    if (connection->reserved_size > 0 || connection->awaits_memory) {
        ledger_release(connection->listener->options.budget->ledger, claim_for(connection));
        connection->reserved_size = 0;
        connection->awaits_memory = false;
    }
}

/* The budget's `large` holder also counts as stalled when it stops sending, because others may be
 * waiting for it. */
bool connection_is_stalled(struct budget_holder *held)
{
    const struct connection *connection = connection_at(&held->link);
    const uint64_t now_ms = clock_monotonic_ms();
    if (held != connection->listener->options.budget->large) {
        return connection_has_stalled_for(connection, SLOW_MS, now_ms);
    }
    if (connection_unwritten(connection) > 0) {
        return connection_has_stalled_for(connection, STUCK_MS, now_ms);
    }
    return connection->is_reading && now_ms >= connection_active_ms(connection) + DRAIN_MS;
}

void connections_poll_claims(struct budget *budget)
{
    if (!budget->has_waiters) {
        return;
    }
    budget->has_waiters = false;
    for (struct list *link = budget->holders.next; link != &budget->holders; link = link->next) {
        struct connection *connection = connection_at(link);
        if (!connection->awaits_memory) {
            continue;
        }
        budget->has_waiters = true;
        /* The client is not to blame for the silence. */
        connection->heard_ms = clock_monotonic_ms();
        if (!ledger_is_waiting(budget->ledger, claim_for(connection))) {
            connection_wake(connection);
        }
    }
}

static bool is_slow(const struct connection *connection, uint64_t now_ms, uint64_t room)
{
    return connection_has_stalled_for(connection, SLOW_MS, now_ms) ||
           (connection_unwritten(connection) > 0 && connection->held.size > room);
}

static void close_for_command(struct connection *connection)
{
    connection->listener->stats.memory_closed++;
    log_event(LOG_WARN, "client_closed",
              "reason=\"does not read, and a large command needs the memory\" bytes=%zu",
              connection->held.size);
    connection_close(connection);
}

/* Closes slow readers, the longest stalled first, except those with large replies. Returns what is
 * left of `slow_size`. */
static size_t close_slow_readers(struct budget *budget, size_t slow_size, uint64_t now_ms)
{
    const struct memory_ledger *ledger = budget->ledger;
    struct list *link = budget->holders.next;
    while (link != &budget->holders && slow_size > ledger->accounts[LEDGER_CLIENTS].limit) {
        struct connection *connection = connection_at(link);
        link = link->next;
        if (connection->held.size <= ledger->room_max &&
            is_slow(connection, now_ms, ledger->room_max)) {
            slow_size -= connection->held.size - BUDGET_FREE;
            close_for_command(connection);
            link = budget->holders.next; /* Closing may have changed the list. */
        }
    }
    return slow_size;
}

bool connections_drain(struct budget *budget, uint64_t *flooded_drain)
{
    const struct memory_ledger *ledger = budget->ledger;
    const uint64_t now_ms = clock_monotonic_ms();
    const bool is_late = now_ms >= ledger->drain_from_ms + DRAIN_MS;
    struct connection *victim = NULL;
    size_t slow_size = 0;
    for (struct list *link = budget->holders.next; link != &budget->holders; link = link->next) {
        struct connection *connection = connection_at(link);
        const size_t size = connection->held.size;
        if (!is_slow(connection, now_ms, ledger->room_max)) {
            continue;
        }
        slow_size += size - BUDGET_FREE;
        /* A long command may have kept the loop from writing just before the wait began. */
        const bool is_stuck = connection_has_stalled_for(connection, STUCK_MS, now_ms) &&
                              now_ms >= ledger->drain_from_ms + SLOW_MS;
        if ((is_late || is_stuck) && (victim == NULL || size > victim->held.size)) {
            victim = connection;
        }
        if (is_stuck && connection->moved_ms > ledger->drain_from_ms + SLOW_MS) {
            *flooded_drain = ledger->drain_number;
        }
    }
    if (slow_size > ledger->accounts[LEDGER_CLIENTS].limit && victim != NULL) {
        slow_size -= victim->held.size - BUDGET_FREE;
        close_for_command(victim);
    }
    if (*flooded_drain == ledger->drain_number) {
        slow_size = close_slow_readers(budget, slow_size, now_ms);
    }
    return slow_size > ledger->accounts[LEDGER_CLIENTS].limit &&
           now_ms < ledger->drain_from_ms + 2 * (uint64_t)DRAIN_MS;
}
