/* The progress of a replica's incoming state transfer, across all attempts and senders. A "place"
 * is a position in the shard's key order. */
#ifndef Q_NODE_LEADERLESS_REPAIR_SCAN_POSITION_H
#define Q_NODE_LEADERLESS_REPAIR_SCAN_POSITION_H

#include "core/leaderless/vector.h"

/* For the keys before `place`, the receiver has logged every write that the version vector `upto`
 * covers. */
struct scan_position {
    uint64_t place; /* 0 = the scan has not begun. */
    struct vector upto;
};

struct transfer_resume {
    struct scan_position current;
    struct scan_position earlier; /* The furthest scan that could not keep up with new writes. */
};

/* How long a transfer waits for a page before it changes its source. */
struct transfer_patience {
    uint32_t given_up;  /* The number of the last attempt that was given up; 0 = none. */
    uint32_t doublings; /* How often the wait has been doubled. */
};

/* Used to report a stalled transfer. */
struct transfer_progress {
    uint64_t place;       /* The furthest place reached. */
    size_t arrived;       /* The most bytes received so far of the page at that place. */
    uint64_t moved_at_ms; /* When either last advanced. */
    uint64_t tried_at_ms; /* Time of the last request; 0 = the transfer has ended. */
};

#endif
