/* What one Redis connection may have under way in the node, so that thousands that ask for much do
 * not keep the others waiting.
 *
 * DESIGN
 *
 * Commands. The more are in flight from all connections, the fewer each of them may have there; a
 * long pipeline then goes in smaller steps. FAIR_COMMANDS_MIN are always allowed, which is more
 * than a client without a pipeline ever has.
 *
 * Bytes. Replies that are expected to be large are counted for all connections together. Past
 * FAIR_BULK_MAX a command that will have one is held, and its connection stands in a queue.
 * Commands with small replies pass by: whoever reads small values meets at most FAIR_BULK_MAX of
 * large ones in front of it in the node. What to expect is learnt for each connection
 * (resp/session.h); of a new one it is not known, and its first read counts as large.
 *
 * Who is first in the queue is called, ahead of newcomers, when there is room, and tries its
 * command again. It may have reasons not to, for one that its client does not read. So whoever was
 * called calls the next one when it is done: as long as somebody waits, either replies are on their
 * way or somebody was called.
 *
 * Large writes. Past FAIR_WRITES_MAX of them in flight, the next waits in its connection, where no
 * deadline runs. In the node they would queue in front of heartbeats, and end in doubt. A write
 * with many elements is large too (resp/dispatch.c).
 *
 * Memory. While it is short (base/resources/budget.h) nothing is begun whose reply is known to be
 * large, but for those that have read such a reply before: others that do not read have to go for
 * them. These have a queue of their own, or newcomers would wait behind them. Nobody is told when
 * there is memory again: the owner of the front calls from time to time.
 */
#ifndef Q_FRONT_SESSION_FAIR_SHARE_H
#define Q_FRONT_SESSION_FAIR_SHARE_H

#include "base/resources/budget.h"

/* In flight of all connections; beyond it each has its minimum. */
#define FAIR_COMMANDS_MAX ((size_t)16384)
#define FAIR_COMMANDS_MIN ((size_t)4)
/* Copying it takes some milliseconds. */
#define FAIR_BULK_MAX ((size_t)16 * 1024 * 1024)
/* A few syncs of the log. */
#define FAIR_WRITES_MAX ((size_t)8 * 1024 * 1024)
/* A write, or a reply that is expected, with less is small. */
#define FAIR_BULK_MIN ((size_t)32 * 1024)

/* In struct front. All zero: nothing is under way. */
struct fair_share {
    /* Borrowed: what clients make the transport and the sessions hold. NULL = nobody counts. */
    const struct budget *memory;
    size_t commands;
    size_t bulk;   /* Bytes expected of large replies. */
    size_t writes; /* Bytes of large writes. */
    /* Of struct fair_place. */
    struct list write_ones;  /* Wait for large writes to end. */
    struct list turn_ones;   /* Wait for their turn alone. */
    struct list memory_ones; /* Wait for memory as well. */
};

/* What is expected of a reply. */
struct expectation {
    size_t size; /* The largest of late, fading. */
    bool is_known;
};

/* In each connection's session. All zero at first. */
struct fair_place {
    struct list link;
    bool is_called;
    bool has_large; /* It got a large reply ... */
    bool is_reader; /* ... and has read one to its end. */
};

/* So many commands may a connection have in flight now. */
size_t fair_share_commands(const struct fair_share *share);

void fair_share_init(struct fair_share *share);

/* May a command with such a reply go to the node? Else the connection waits, and is called later.
 */
bool fair_share_admits(struct fair_share *share,
                       struct fair_place *place,
                       const struct expectation *reply);
/* It goes. Returns what fair_share_end wants to have back. */
size_t fair_share_begin(struct fair_share *share, size_t size);
/* It was answered, or cancelled. */
void fair_share_end(struct fair_share *share, size_t begun);
/* The same three for a write of `size` bytes, which must pass this test first. */
bool fair_share_admits_write(struct fair_share *share, struct fair_place *place, size_t size);
size_t fair_share_begin_write(struct fair_share *share, size_t size);
void fair_share_end_write(struct fair_share *share, size_t begun);
/* Calls the next one if there is room. `wake` only takes note. */
void fair_share_call(struct fair_share *share, void (*wake)(struct fair_place *place));
/* Who was called has done what it could: there may be room left for others. */
void fair_share_served(struct fair_share *share,
                       struct fair_place *place,
                       void (*wake)(struct fair_place *place));
/* The connection goes away. */
void fair_share_leave(struct fair_share *share,
                      struct fair_place *place,
                      void (*wake)(struct fair_place *place));

#endif
