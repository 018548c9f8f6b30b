/* Where a request's time went, for the slow log. The rest of it was spent in queues and on the
 * network. Times are whole milliseconds, because the node reads that clock anyway. */
#ifndef Q_NODE_ROUTER_REQUEST_REQUEST_TIMES_H
#define Q_NODE_ROUTER_REQUEST_REQUEST_TIMES_H

#include <stdbool.h>
#include <stdint.h>

/* The order is that of FORWARD_TIMED. */
enum time_cause {
    TIME_EXECUTION,
    TIME_DISK,   /* For a quorum's disks, or for a read from disk. */
    TIME_LOCK,   /* For a transaction, a script, or keys that are moving. */
    TIME_LEADER, /* For an election, or for a leader that did not answer. */
    TIME_CAUSE_COUNT
};

struct request_times {
    uint32_t ms[TIME_CAUSE_COUNT];
    /* Of a transaction: the command, from 1, that did much of its work; 0 = none. */
    uint32_t slowest;
};

static inline void request_times_add(struct request_times *sum, const struct request_times *more)
{
    for (int i = 0; i < TIME_CAUSE_COUNT; i++) {
        sum->ms[i] += more->ms[i];
    }
    sum->slowest = more->slowest != 0 ? more->slowest : sum->slowest;
}

/* For the parts of a request that wait at the same time. */
static inline void request_times_merge(struct request_times *whole,
                                       const struct request_times *part)
{
    whole->ms[TIME_EXECUTION] += part->ms[TIME_EXECUTION];
    for (int i = TIME_DISK; i < TIME_CAUSE_COUNT; i++) {
        whole->ms[i] = part->ms[i] > whole->ms[i] ? part->ms[i] : whole->ms[i];
    }
}

#endif
