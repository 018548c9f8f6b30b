/* Limits the work that one connection may have in flight in the node, so that thousands of
 * demanding connections do not starve the others.
 *
 * DESIGN
 *
 * Commands. The more commands are in flight from all connections, the fewer each connection may
 * have, so a long pipeline advances in smaller steps. FAIR_COMMANDS_MIN commands are always
 * allowed, which is more than a client without a pipeline ever needs.
 *
 * Large replies. The expected sizes of large replies are summed over all connections. Above
 * FAIR_BULK_MAX, a command that expects a large reply is held, and its connection joins a queue.
 * Commands with small replies bypass the queue, so a reader of small values has at most
 * FAIR_BULK_MAX of large replies ahead of it in the node. The expected size is learnt for each
 * connection (resp/session.h). The first read of a new connection counts as large.
 *
 * When there is room, the first connection in the queue is "called": it is woken and retries its
 * command ahead of newcomers. It may be unable to, for example because its client does not read. So
 * a called connection calls the next one when it is done. The invariant is that while any
 * connection waits, either replies are in flight or some connection has been called.
 *
 * Writes. The node refuses requests beyond a limit on their bytes, which would leave holes in a
 * pipeline. So each connection has an equal allowance of `writes_max`, and the writes beyond it
 * share another `writes_max`. When that is in flight, the next such write waits in its connection,
 * where its timeout has not started yet. Small writes within an allowance never wait for others.
 *
 * Memory. While client memory is short (base/resources/budget.h), no command is started whose reply
 * is known to be large. Connections that have read a large reply before are exempt from that rule.
 * To make room for their replies, clients that do not read are closed. Connections that wait for
 * memory have a separate queue, so that newcomers do not wait behind them. Nothing signals that
 * memory is free again, so the owner of the front end calls front_call_waiting periodically.
 */
#ifndef Q_FRONT_SESSION_FAIR_SHARE_H
#define Q_FRONT_SESSION_FAIR_SHARE_H

#include "base/resources/budget.h"

/* Commands in flight from all connections. Above this, each connection may have only
 * FAIR_COMMANDS_MIN. */
#define FAIR_COMMANDS_MAX ((size_t)16384)
#define FAIR_COMMANDS_MIN ((size_t)4)
/* Expected bytes of all large replies in flight. Copying this much takes a few milliseconds. */
#define FAIR_BULK_MAX ((size_t)16 * 1024 * 1024)
/* The default and largest `writes_max`. Storing this much takes a few log syncs. */
#define FAIR_WRITES_MAX ((size_t)8 * 1024 * 1024)
/* `writes_max` is at most this part of the node's limit on the bytes of requests. The rest is for
 * writes that other nodes forward. */
#define FAIR_WRITES_PART 8
/* A write or an expected reply of at least this size is large. */
#define FAIR_BULK_MIN ((size_t)32 * 1024)

struct session;

/* The totals of all connections, in struct front. All zero: nothing is in flight. */
struct fair_share {
    /* Borrowed: the memory that clients hold in the transport and the sessions. NULL = not
     * tracked. */
    const struct budget *memory;
    size_t commands;
    size_t bulk;       /* Expected bytes of large replies. */
    size_t writes;     /* Bytes of the writes beyond their connections' allowances. */
    size_t writes_max; /* fair_share_init replaces 0 with FAIR_WRITES_MAX. */
    /* Queues of struct fair_place. */
    struct list write_ones;  /* Waiting for writes to finish. */
    struct list turn_ones;   /* Waiting for room for a large reply. */
    struct list memory_ones; /* Waiting for room and for memory. */
};

/* The expected size of a reply. */
struct expectation {
    size_t size; /* The largest recent reply; decays over time. */
    bool is_known;
};

/* A connection's place in the queues; part of its session. Zero-initialise. */
struct fair_place {
    struct list link;
    struct session *session; /* Borrowed, for `wake`. */
    bool is_called;
    bool has_large; /* The connection has been sent a large reply. */
    bool is_reader; /* The client has read a large reply to its end. */
};

/* How many commands one connection may have in flight now. */
size_t fair_share_commands(const struct fair_share *share);

void fair_share_init(struct fair_share *share);

/* Whether a command with the expected `reply` may be submitted now. If not, the connection is
 * queued and called later. */
bool fair_share_admits(struct fair_share *share,
                       struct fair_place *place,
                       const struct expectation *reply);
/* Counts a submitted command whose reply is expected to have `size` bytes. Pass the result to
 * fair_share_end. */
size_t fair_share_begin(struct fair_share *share, size_t size);
/* Call when the command was answered or cancelled. */
void fair_share_end(struct fair_share *share, size_t begun);
/* Returns the bytes that a write of `size` adds to `writes`: 0 if it is within the allowance of its
 * connection, which has `in_flight` commands and is one of `connection_count`. */
static inline size_t fair_share_weigh(const struct fair_share *share,
                                      size_t size,
                                      size_t in_flight,
                                      size_t connection_count)
{
    const bool is_allowed =
        size < FAIR_BULK_MIN && size * (in_flight + 1) * connection_count <= share->writes_max;
    return is_allowed ? 0 : size;
}

/* The counterparts of fair_share_admits and fair_share_end for a write of that `weight`, which the
 * caller adds to `writes`. A write must pass fair_share_admits_write before fair_share_admits. */
bool fair_share_admits_write(struct fair_share *share, struct fair_place *place, size_t weight);
void fair_share_end_write(struct fair_share *share, size_t weight);
/* Calls the next waiting connection if there is room. `wake` must only schedule the connection, not
 * serve it. */
void fair_share_call(struct fair_share *share, void (*wake)(struct fair_place *place));
/* Call when a called connection has done what it could. Calls the next one, because there may be
 * room left. */
void fair_share_served(struct fair_share *share,
                       struct fair_place *place,
                       void (*wake)(struct fair_place *place));
/* Call when the connection closes. */
void fair_share_leave(struct fair_share *share,
                      struct fair_place *place,
                      void (*wake)(struct fair_place *place));

#endif
