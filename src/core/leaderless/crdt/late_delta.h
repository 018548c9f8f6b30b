/* Turns a CRDT value (crdt.h) that a removed node hands over into the delta of a new write.
 *
 * A merge ignores a new entry whose dot the replica's version vector covers, as one that was
 * removed. But after a reshard or a departure, the vector's floor also covers writes that never
 * arrived. So each entry also names the new write (crdt_entry.adopted), which the vector is asked
 * about instead. It keeps its own dot, and with that its place among all other writes.
 */
#ifndef Q_CORE_LEADERLESS_CRDT_LATE_DELTA_H
#define Q_CORE_LEADERLESS_CRDT_LATE_DELTA_H

#include "core/leaderless/crdt/crdt.h"

/* Writes the entries in which `merged` differs from the replica's value `held`, as the write `dot`,
 * and returns whether there are any. `merged` is the merge of `held` and the late value, in which
 * nothing was ignored or purged. The delta has at most CRDT_HEAD_MAX bytes more than twice the size
 * of `merged`. */
bool late_delta_write(struct dot dot,
                      const struct crdt *held,
                      const struct crdt *merged,
                      struct writer *w);

#endif
