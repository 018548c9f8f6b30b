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

/* A writer: one data directory of a node. Never given to another one. Raft groups are writers to
 * causality as well, each for its own shard: they share ORIGIN_RAFT. */
typedef uint32_t origin_id;
#define ORIGIN_RAFT ((origin_id)0)

/* hlc 0 = no write. */
struct dot {
    hlc_time hlc;
    origin_id origin;
};

/* Replicas of a shard, and as many that have left lately: what those wrote is still asked for. */
#define VECTOR_MAX ((size_t)2 * REPLICAS_MAX)

/* Zeroed: has nothing. */
struct vector {
    hlc_time floor; /* Of every origin; no entry is below it. */
    size_t count;
    struct dot entries[VECTOR_MAX]; /* One for each origin, in any order. */
};

/* The order in which the last writer wins: by time, then by origin. <0, 0, >0. */
int dot_compare(struct dot a, struct dot b);

/* Where an origin's entry is; count when there is none. */
size_t vector_place(const struct vector *vector, origin_id origin);
hlc_time vector_time(const struct vector *vector, origin_id origin);
bool vector_covers(const struct vector *vector, struct dot dot);
/* Never lowers. False when there is no room for another origin: the vector then says less than is
 * true, which costs time and breaks nothing. */
bool vector_raise(struct vector *vector, struct dot dot);
/* Likewise, for all at once. */
void vector_raise_floor(struct vector *vector, hlc_time floor);
/* Gives an origin that has none an entry of its own, whatever it says. False as vector_raise. */
bool vector_add(struct vector *vector, struct dot dot);
/* Drops entries that say no more than the floor. */
void vector_compact(struct vector *vector);
/* The larger of both, entry by entry. Compacts when it is full. False as vector_raise. */
bool vector_merge(struct vector *vector, const struct vector *other);
/* As vector_dominates, also for the origins that only the floors cover. */
bool vector_includes(const struct vector *a, const struct vector *b);
/* Lowers the floor and each entry to what `other` covers too. The entries keep their places. */
void vector_lower(struct vector *vector, const struct vector *other);
/* a has everything that b has. Neither may: then they are concurrent. */
bool vector_dominates(const struct vector *a, const struct vector *b);

#endif
