/* Covers: the part of a SET or DEL that applies to writes which its replica has not received.
 *
 * DESIGN
 *
 * A SET or DEL of a CRDT (crdt.h) names the CRDT entries that it removes. If the client has seen
 * writes that no reachable replica has, their entries cannot be named. The write then carries a
 * cover entry for each such origin, which says: "what this origin wrote to the key in (from, until]
 * is void". crdt_merge applies covers to every entry that it handles, so the order of arrival does
 * not matter.
 *
 * A covered member, field or sibling becomes a tombstone that keeps its dot (write id), and so
 * still hides older writes of the same member or field. A counter stores one running sum for each
 * origin, and a cover voids only the part that was added up to `until`. So each increment comes
 * with a history entry: checkpoints (until, sum) that give the sum before each increment that is
 * not stable yet. Only the origin writes and thins its history, so all replicas compute the same
 * result. Where a checkpoint was dropped, the next one is used: a removal is never ignored, but may
 * also remove concurrent increments.
 *
 * A cover is dropped when its write is stable and the origin's history shows that the origin has
 * applied it.
 */
#ifndef Q_CORE_LEADERLESS_CRDT_COVER_H
#define Q_CORE_LEADERLESS_CRDT_COVER_H

#include "core/leaderless/crdt/crdt.h"

/* Checkpoints in a history. Each increment carries all of them, so there are few while the stable
 * time advances, and more while a replica is unreachable, which is when covers are written. */
#define COVER_CHECKPOINTS_FEW ((size_t)16)
#define COVER_CHECKPOINTS_MAX ((size_t)256)
#define COVER_CHECKPOINT_SIZE ((size_t)16)
/* What cover_write or cover_write_history adds to a delta. */
#define COVER_SIZE_MAX (34 * VECTOR_MAX + 25 + COVER_CHECKPOINT_SIZE * COVER_CHECKPOINTS_MAX)

/* The writes that a removal must cover but its replica lacks: for each origin in `wanted`, those
 * after `had`. */
struct cover_gap {
    struct vector had;
    struct vector wanted;
};

/* Appends covers to the delta of the SET or DEL `dot`. Pass `spares_siblings` if the write
 * explicitly names the siblings that it replaces. */
void cover_write(const struct cover_gap *gap,
                 struct dot dot,
                 bool spares_siblings,
                 struct writer *w);
/* Appends a history entry to the delta that crdt_add has made from `held`, which must be the only
 * content of `w`. Keeps at most `checkpoints_max` checkpoints, in 1..COVER_CHECKPOINTS_MAX. */
void cover_write_history(const struct crdt *held,
                         hlc_time stable,
                         size_t checkpoints_max,
                         struct writer *w);

/* For crdt_merge: voids the part of `entry` that the covers in `held` or `news` apply to. Returns
 * false if `entry` is itself a cover that is no longer needed. */
bool cover_apply(const struct crdt *held,
                 const struct crdt *news,
                 hlc_time stable,
                 struct crdt_entry *entry);

#endif
