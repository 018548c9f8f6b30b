/* Turns a CRDT value (crdt.h) that a removed node hands over into the delta of a new write.
 *
 * A merge ignores a new entry whose dot the replica's version vector covers, as one that was
 * removed. But after a reshard or a departure, the vector's floor also covers writes that never
 * arrived. So such entries get a later time, just after the writes that the replica has from all
 * origins. Those writes have been compared with the entry's true time, and all others are later
 * than both.
 */
#ifndef Q_CORE_LEADERLESS_CRDT_LATE_DELTA_H
#define Q_CORE_LEADERLESS_CRDT_LATE_DELTA_H

#include "core/leaderless/crdt/crdt.h"

struct late_delta {
    struct dot dot;               /* The new write. */
    const struct vector *applied; /* The replica's version vector. */
    hlc_time low;                 /* The replica has all live origins' writes up to this time. */
};

/* Writes the entries in which `merged` differs from the replica's value `held`, and returns whether
 * there are any. `merged` is the merge of `held` and the late value, in which nothing was ignored
 * or purged. The delta has at most CRDT_HEAD_MAX bytes more than `merged`. */
bool late_delta_write(const struct late_delta *delta,
                      const struct crdt *held,
                      const struct crdt *merged,
                      struct writer *w);

#endif
