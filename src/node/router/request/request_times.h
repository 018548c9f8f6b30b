/* Records where a request's time went, for the slow log. The time that is not recorded was spent in
 * queues and on the network. Times are whole milliseconds, because the node reads that clock
 * anyway. */
#ifndef Q_NODE_ROUTER_REQUEST_REQUEST_TIMES_H
#define Q_NODE_ROUTER_REQUEST_REQUEST_TIMES_H

#include <stdbool.h>
#include <stdint.h>

/* The times are sent in this order in a FORWARD_TIMED reply. */
enum time_cause {
    TIME_EXECUTION,
    TIME_DISK,   /* Waiting for a quorum's disks, or for a read from disk. */
    TIME_LOCK,   /* Waiting for a transaction, a script, or keys that are moving. */
    TIME_LEADER, /* Waiting for an election, or for a leader that did not answer. */
    TIME_CAUSE_COUNT
};

struct request_times {
    uint32_t ms[TIME_CAUSE_COUNT];
    /* For a transaction: the number, from 1, of the command that did much of its work; 0 = none. */
    uint32_t slowest;
};

static inline void request_times_add(struct request_times *sum, const struct request_times *more)
{
    for (int i = 0; i < TIME_CAUSE_COUNT; i++) {
        sum->ms[i] += more->ms[i];
    }
    sum->slowest = more->slowest != 0 ? more->slowest : sum->slowest;
}

/* Combines the times of a request's parts, which wait concurrently: execution adds up, and each
 * wait is the maximum. */
static inline void request_times_merge(struct request_times *whole,
                                       const struct request_times *part)
{
    whole->ms[TIME_EXECUTION] += part->ms[TIME_EXECUTION];
    for (int i = TIME_DISK; i < TIME_CAUSE_COUNT; i++) {
        whole->ms[i] = part->ms[i] > whole->ms[i] ? part->ms[i] : whole->ms[i];
    }
}

#endif
