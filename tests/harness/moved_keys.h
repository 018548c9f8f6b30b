/* How many keys move between two placements, for the tests of their properties. */
#ifndef Q_TESTS_HARNESS_MOVED_KEYS_H
#define Q_TESTS_HARNESS_MOVED_KEYS_H

#include "core/cluster/placement.h"

/* Computes the millionths of all keys whose shard index differs between two tables of one keyspace.
 * Returns false for ranges, where that depends on the keys, and for rendezvous, where the index
 * does not identify a shard. */
bool placement_moved(const struct placement *before,
                     const struct placement *after,
                     uint32_t *out_millionths);
/* The fewest millionths of all keys that any even placement must move. */
uint32_t placement_moved_least(uint16_t shards_before, uint16_t shards_after);

#endif
