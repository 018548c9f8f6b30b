/* How far a replica has come with a state transfer, over all its attempts and senders. */
#ifndef Q_NODE_LEADERLESS_REPAIR_SCAN_POSITION_H
#define Q_NODE_LEADERLESS_REPAIR_SCAN_POSITION_H

#include "core/leaderless/vector.h"

/* The receiver has logged every write that `upto` covers, of the keys before `place`. */
struct scan_position {
    uint64_t place; /* 0 = the scan has not begun. */
    struct vector upto;
};

struct transfer_resume {
    struct scan_position current;
    struct scan_position earlier; /* The furthest scan that fell behind the writes. */
};

/* For the report of a stalled transfer. */
struct transfer_progress {
    uint64_t place;       /* The furthest that was reached, ... */
    size_t arrived;       /* ... the most bytes of that page that came in pieces, ... */
    uint64_t moved_at_ms; /* ... and when. */
    uint64_t tried_at_ms; /* The last question; 0 = the transfer has ended. */
};

#endif
