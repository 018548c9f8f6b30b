/* Defines the orders in which SCAN lists a keyspace, and the cursors of each order.
 *
 * Keys are listed by *place*, their position in storage order, which is derived from their hash
 * (db/machine/keys.h). That order does not depend on the shards, so a cursor, or the last key
 * listed, stays valid across reshards (docs/decisions/0052).
 *
 * If a keyspace is not placed by slots, its shards' keys are merged into that order. Release 0.1.0
 * instead lists one shard after the other (SCAN_BY_SHARD). As long as the keyspace has not changed
 * since its creation, cursors of that older order are accepted, and they are handed out until the
 * cluster is finalized. Once the keyspace has changed, such a scan starts over in the merged order.
 * 0.1.0 refuses a merged cursor, because it appears to name a shard that does not exist.
 *
 * The cursors defined here have up to 63 bits. From cluster version 3 on clients get the short form
 * of db/keys/key_cursor.h instead, and may send either.
 */
#ifndef Q_NODE_ROUTER_SCAN_SCAN_CURSOR_H
#define Q_NODE_ROUTER_SCAN_SCAN_CURSOR_H

#include "core/cluster/map.h"
#include "db/machine/keys.h"

#define SCAN_PLACE_BITS (62 - KEY_PLACE_COARSE_BITS)

_Static_assert(CLUSTER_SHARDS_MAX <= 1 << (63 - SCAN_PLACE_BITS), "a cursor is no negative number");

enum scan_order {
    /* The cursor is the place. Each place belongs to one shard, unless there are prefix rules. */
    SCAN_BY_PLACE,
    /* Every shard may have keys at every place, and their pages are merged. The cursor is 4095
     * followed by the top SCAN_PLACE_BITS of the place. */
    SCAN_MERGED,
    /* The order of release 0.1.0. The cursor is the shard's index followed by the top
     * SCAN_PLACE_BITS of the place. */
    SCAN_BY_SHARD
};

/* The order in which a scan continues from `cursor`; 0 begins one. */
enum scan_order scan_order_of(const struct cluster_keyspace *keyspace,
                              uint16_t cluster_version,
                              uint64_t cursor);
/* Returns false if the order in which a key was listed earlier is not known, so that a scan cannot
 * continue after that key. That is so when nodes may still run 0.1.0, and the keyspace has
 * changed. */
bool scan_order_is_stable(const struct cluster_keyspace *keyspace, uint16_t cluster_version);

/* Returns the cursor from which SCAN finds the keys at `place` and after it. `shard` is the index
 * of the shard that has them, and is used only for SCAN_BY_SHARD. */
uint64_t scan_cursor_at(enum scan_order order, uint64_t shard, uint64_t place);
/* Whether a page needs the keys of every shard. */
bool scan_merges(const struct cluster_keyspace *keyspace, enum scan_order order);
/* Finds the place at which a merged scan continues: 0 if the cursor is of another order. Returns
 * false if the cursor is invalid. */
bool scan_merged_place(enum scan_order order, uint64_t cursor, uint64_t *out_place);

/* Converts a client's cursor to the long form. At cluster version 1 there are no short cursors, and
 * any number may be one of SCAN_BY_SHARD. */
uint64_t scan_cursor_from_client(uint16_t cluster_version, uint64_t cursor);
/* Converts a cursor to the form that a client gets. A cursor of SCAN_BY_SHARD has no short form. */
uint64_t scan_cursor_for_client(uint16_t cluster_version, enum scan_order order, uint64_t cursor);

/* The key's place, rounded to the precision of a cursor. */
uint64_t scan_place_of(struct bytes key);
/* Whether SCAN lists `key` after `before`. Both must be in one shard. */
bool scan_is_behind(struct bytes key, struct bytes before);

#endif
