#include "sim/check/models/serial.h"

#include "base/os/heap.h"

#define CHECKER "serializable"
#define NONE    UINT32_MAX

struct serial_transaction {
    uint64_t began_us;
    uint64_t ended_us; /* UINT64_MAX unless it is done. */
    enum serial_outcome outcome;
    uint32_t appends;
    uint32_t seen[SERIAL_LISTS]; /* The length that it read of each list, or NONE. */
};

struct edge {
    uint32_t from;
    uint32_t to;
};

static uint32_t count_of(const struct serial *serial)
{
    return (uint32_t)(buf_size(&serial->transactions) / sizeof(struct serial_transaction));
}

static struct serial_transaction *transaction_at(const struct serial *serial, uint32_t number)
{
    return (struct serial_transaction *)(void *)serial->transactions.data + number;
}

static uint32_t length_of(const struct serial *serial, uint32_t list)
{
    return (uint32_t)(buf_size(&serial->orders[list]) / sizeof(uint32_t));
}

static uint32_t element_of(const struct serial *serial, uint32_t list, uint32_t place)
{
    return ((const uint32_t *)(const void *)serial->orders[list].data)[place];
}

void serial_deinit(struct serial *serial)
{
    buf_deinit(&serial->transactions);
    for (size_t i = 0; i < SERIAL_LISTS; i++) {
        buf_deinit(&serial->orders[i]);
    }
}

uint32_t serial_begin(struct serial *serial, uint64_t now_us, uint32_t appends)
{
    struct serial_transaction transaction = {
        .began_us = now_us, .ended_us = UINT64_MAX, .appends = appends};
    memset(transaction.seen, 0xff, sizeof transaction.seen);
    buf_append(&serial->transactions, bytes_of(&transaction, sizeof transaction));
    return count_of(serial) - 1;
}

void serial_read(struct serial *serial,
                 uint32_t number,
                 uint32_t list,
                 struct bytes elements,
                 struct violation *violation)
{
    uint32_t place = 0;
    for (size_t from = 0; from < elements.size; place++) {
        const uint8_t *comma = memchr(elements.data + from, ',', elements.size - from);
        const size_t end = comma != NULL ? (size_t)(comma - elements.data) : elements.size;
        int64_t parsed = -1;
        (void)bytes_to_int64(bytes_of(elements.data + from, end - from), &parsed);
        const uint32_t writer = (uint32_t)parsed;
        if (writer >= count_of(serial) ||
            (transaction_at(serial, writer)->appends >> list & 1) == 0) {
            violation_report(violation, CHECKER, "%u read in list %u what nobody appended", number,
                             list);
            return;
        }
        if (place == length_of(serial, list)) {
            buf_append(&serial->orders[list], bytes_of(&writer, sizeof writer));
        } else if (element_of(serial, list, place) != writer) {
            violation_report(violation, CHECKER,
                             "%u read %u at place %u of list %u, and another %u", number, writer,
                             place, list, element_of(serial, list, place));
        }
        from = end + 1;
    }
    transaction_at(serial, number)->seen[list] = place;
}

void serial_end(struct serial *serial,
                uint32_t number,
                enum serial_outcome outcome,
                uint64_t now_us)
{
    transaction_at(serial, number)->outcome = outcome;
    transaction_at(serial, number)->ended_us = outcome == SERIAL_DONE ? now_us : UINT64_MAX;
}

/* Checks that each transaction is exactly once in all its lists, or in none. */
static void check_atomicity(const struct serial *serial, struct violation *violation)
{
    uint32_t *found = heap_alloc((count_of(serial) + 1) * sizeof *found);
    for (uint32_t list = 0; list < SERIAL_LISTS; list++) {
        for (uint32_t place = 0; place < length_of(serial, list); place++) {
            const uint32_t writer = element_of(serial, list, place);
            if ((found[writer] >> list & 1) != 0) {
                violation_report(violation, CHECKER, "%u is twice in list %u", writer, list);
            }
            found[writer] |= 1U << list;
        }
    }
    for (uint32_t i = 0; i < count_of(serial); i++) {
        const struct serial_transaction *transaction = transaction_at(serial, i);
        const bool took_effect = transaction->outcome == SERIAL_DONE ||
                                 (transaction->outcome == SERIAL_UNKNOWN && found[i] != 0);
        if (found[i] != (took_effect ? transaction->appends : 0)) {
            violation_report(violation, CHECKER,
                             "%u (outcome %d) appended to the lists %#x, and is in %#x", i,
                             (int)transaction->outcome, transaction->appends, found[i]);
        }
    }
    heap_free(found);
}

static void add_edge(struct buf *edges, uint32_t from, uint32_t to)
{
    if (from != to) {
        buf_append(edges, bytes_of(&(struct edge){from, to}, sizeof(struct edge)));
    }
}

static void find_edges(const struct serial *serial, struct buf *edges)
{
    for (uint32_t list = 0; list < SERIAL_LISTS; list++) {
        const uint32_t length = length_of(serial, list);
        for (uint32_t place = 1; place < length; place++) {
            add_edge(edges, element_of(serial, list, place - 1), element_of(serial, list, place));
        }
        for (uint32_t i = 0; i < count_of(serial); i++) {
            const uint32_t seen = transaction_at(serial, i)->seen[list];
            if (seen != NONE && seen > 0) {
                add_edge(edges, element_of(serial, list, seen - 1), i);
            }
            if (seen < length) {
                add_edge(edges, i, element_of(serial, list, seen));
            }
        }
    }
}

/* Returns a transaction that no unplaced transaction precedes, by an edge or in real time; NONE if
 * there is none. */
static uint32_t find_first(const struct serial *serial, const uint32_t *waiting)
{
    uint64_t first_end_us = UINT64_MAX;
    for (uint32_t i = 0; i < count_of(serial); i++) {
        if (waiting[i] != NONE && transaction_at(serial, i)->ended_us < first_end_us) {
            first_end_us = transaction_at(serial, i)->ended_us;
        }
    }
    for (uint32_t i = 0; i < count_of(serial); i++) {
        if (waiting[i] == 0 && transaction_at(serial, i)->began_us <= first_end_us) {
            return i;
        }
    }
    return NONE;
}

static void check_order(const struct serial *serial, struct violation *violation)
{
    struct buf all = {0};
    find_edges(serial, &all);
    const struct edge *edges = (const struct edge *)(const void *)all.data;
    const size_t edge_count = buf_size(&all) / sizeof *edges;
    /* By transaction: the number of edges from unplaced transactions, or NONE once it is placed. */
    uint32_t *waiting = heap_alloc((count_of(serial) + 1) * sizeof *waiting);
    for (size_t i = 0; i < edge_count; i++) {
        waiting[edges[i].to]++;
    }
    for (uint32_t next = find_first(serial, waiting); next != NONE;
         next = find_first(serial, waiting)) {
        waiting[next] = NONE;
        for (size_t i = 0; i < edge_count; i++) {
            waiting[edges[i].to] -= edges[i].from == next;
        }
    }
    for (uint32_t i = 0; i < count_of(serial); i++) {
        if (waiting[i] != NONE) {
            violation_report(violation, CHECKER,
                             "no serial order explains the transactions from %u on", i);
        }
    }
    heap_free(waiting);
    buf_deinit(&all);
}

void serial_check(const struct serial *serial, struct violation *violation)
{
    check_atomicity(serial, violation);
    if (!violation->found) {
        check_order(serial, violation);
    }
}
