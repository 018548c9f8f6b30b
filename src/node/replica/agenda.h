/* When replicas have something to do: a binary heap by time, each replica in it at most once.
 *
 * A node with thousands of groups must not look at each of them to learn when to wake up. The place
 * of a replica in the heap is kept in the replica, so that its time can be changed in O(log n).
 */
#ifndef Q_NODE_REPLICA_AGENDA_H
#define Q_NODE_REPLICA_AGENDA_H

#include <stddef.h>
#include <stdint.h>

struct replica;

/* A zeroed one is empty. */
struct agenda {
    struct replica **items; /* Owned array; the replicas are borrowed. */
    size_t count;
    size_t capacity;
};

void agenda_deinit(struct agenda *agenda);
/* Enters the replica, or moves it. UINT64_MAX takes it out. */
void agenda_set(struct agenda *agenda, struct replica *replica, uint64_t at_ms);
/* The earliest time; UINT64_MAX when there is none. */
uint64_t agenda_next(const struct agenda *agenda);
/* Takes out a replica whose time has come; NULL when there is none. */
struct replica *agenda_take(struct agenda *agenda, uint64_t now_ms);

#endif
