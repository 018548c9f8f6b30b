/* What a cursor of SCAN is made of, for who has a key to go on from instead of one.
 *
 * In hash slots a cursor is a place (db/machine/keys.h). In the other placements every shard may
 * have keys at every place: there it is the number of the shard in the keyspace and, in what is
 * left of 63 bits, the place.
 */
#ifndef Q_NODE_SCAN_CURSOR_H
#define Q_NODE_SCAN_CURSOR_H

#include "core/cluster/map.h"
#include "db/machine/keys.h"

#define SCAN_PLACE_BITS (62 - KEY_PLACE_COARSE_BITS)

_Static_assert(CLUSTER_SHARDS_MAX <= 1 << (63 - SCAN_PLACE_BITS), "a cursor is no negative number");

/* One from which on SCAN finds `key`, if it is there, and all behind it; `shard` has it. */
uint64_t scan_cursor_of_key(enum cluster_placement placement, uint64_t shard, struct bytes key);
/* Of two keys of one shard: whether SCAN comes to this one later than to `before`. */
bool scan_is_behind(struct bytes key, struct bytes before);

#endif
