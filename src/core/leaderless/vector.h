/* Dots and version vectors: the id of one write, and the set of writes that a replica has.
 *
 * A dot is the origin that accepted a write and its timestamp, which strictly increases for each
 * origin. A single timestamp cannot describe a replica, because two replicas may each have writes
 * that the other lacks. So a vector V has an entry for each origin: all its writes to the shard up
 * to that time are applied.
 *
 * The floor is a time up to which V covers every origin. Departed origins below it need no entry,
 * so a shard can outlive any number of nodes (departed.h).
 */
#ifndef Q_CORE_LEADERLESS_VECTOR_H
#define Q_CORE_LEADERLESS_VECTOR_H

#include "base/ids.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stddef.h>

/* Identifies a writer: one data directory of a node. Ids are never reused. In causal tokens, Raft
 * groups count as writers too, and all use ORIGIN_RAFT. */
typedef uint32_t origin_id;
#define ORIGIN_RAFT ((origin_id)0)

/* hlc 0 = no write. */
struct dot {
    hlc_time hlc;
    origin_id origin;
};

/* Room for a shard's replicas, and for as many that have recently left, whose writes are still
 * tracked. */
#define VECTOR_MAX ((size_t)2 * REPLICAS_MAX)

/* A zeroed vector covers nothing. */
struct vector {
    hlc_time floor; /* All origins are covered up to this time; no entry is below it. */
    size_t count;
    struct dot entries[VECTOR_MAX]; /* One for each origin, in any order. */
};

/* Compares in last-writer-wins order: by time, then by origin. Returns <0, 0 or >0. */
int dot_compare(struct dot a, struct dot b);

/* Returns the index of the origin's entry, or `count` if it has none. */
size_t vector_place(const struct vector *vector, origin_id origin);
hlc_time vector_time(const struct vector *vector, origin_id origin);
bool vector_covers(const struct vector *vector, struct dot dot);
/* Raises the origin's entry to cover `dot`. Returns false if there is no room for a new origin. The
 * vector then covers too little, which costs time but is safe. */
bool vector_raise(struct vector *vector, struct dot dot);
/* Raises the floor, and all entries below it. */
void vector_raise_floor(struct vector *vector, hlc_time floor);
/* Adds an entry for an origin that has none, even if the floor covers `dot`. Returns false if there
 * is no room. */
bool vector_add(struct vector *vector, struct dot dot);
/* Drops the entries that equal the floor. */
void vector_compact(struct vector *vector);
/* Raises `vector` to the entry-wise maximum of both, compacting it if it is full. Returns false if
 * an origin still did not fit. */
bool vector_merge(struct vector *vector, const struct vector *other);
/* Like vector_dominates, but also requires that a's floor is not below b's. */
bool vector_includes(const struct vector *a, const struct vector *b);
/* Lowers the floor and each entry to what `other` covers too. The entries keep their places. */
void vector_lower(struct vector *vector, const struct vector *other);
/* Whether `a` covers everything that `b` covers. If neither dominates, the vectors are
 * concurrent. */
bool vector_dominates(const struct vector *a, const struct vector *b);

#endif
