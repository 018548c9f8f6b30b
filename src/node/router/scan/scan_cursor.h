/* Defines the orders in which SCAN lists a keyspace, and the cursors of each order.
 *
 * Keys are listed by *place*, their position in storage order, which is derived from their hash
 * (db/machine/keys.h). That order does not depend on the shards, so a cursor, or the last key
 * listed, stays valid across reshards (docs/decisions/0205).
 *
 * If a keyspace is not placed by slots, its shards' keys are merged into that order.
 *
 * The cursors defined here have up to 63 bits. Clients get the short form of db/keys/key_cursor.h
 * instead, and may send either.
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
    SCAN_MERGED
};

/* The order in which a scan continues from `cursor`; 0 begins one. */
enum scan_order scan_order_of(const struct cluster_keyspace *keyspace, uint64_t cursor);

/* Returns the cursor from which SCAN finds the keys at `place` and after it. */
uint64_t scan_cursor_at(enum scan_order order, uint64_t place);
/* Whether a page needs the keys of every shard. */
bool scan_merges(const struct cluster_keyspace *keyspace, enum scan_order order);
/* Finds the place at which a merged scan continues: 0 if the cursor is of another order. Returns
 * false if the cursor is invalid. */
bool scan_merged_place(enum scan_order order, uint64_t cursor, uint64_t *out_place);

/* Converts a client's cursor to the long form. */
uint64_t scan_cursor_from_client(uint64_t cursor);
/* Converts a cursor to the form that a client gets. */
uint64_t scan_cursor_for_client(enum scan_order order, uint64_t cursor);

/* The key's place, rounded to the precision of a cursor. */
uint64_t scan_place_of(struct bytes key);
/* Whether SCAN lists `key` after `before`. Both must be in one shard. */
bool scan_is_behind(struct bytes key, struct bytes before);

#endif
