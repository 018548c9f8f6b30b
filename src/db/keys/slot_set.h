/* A set of hash slots, to which SCAN, KEYS, RANDOMKEY and DBSIZE can be limited.
 *
 * The client's node applies the limit, so a set is never stored or sent.
 */
#ifndef Q_DB_KEYS_SLOT_SET_H
#define Q_DB_KEYS_SLOT_SET_H

#include "base/os/buf.h"
#include "core/cluster/placement.h"

/* Zeroed = empty. */
struct slot_set {
    uint64_t words[SLOT_COUNT / 64];
};

/* Both ends are included. */
void slot_set_add_range(struct slot_set *set, uint16_t first, uint16_t last);
void slot_set_add_all(struct slot_set *set, const struct slot_set *other);
bool slot_set_has(const struct slot_set *set, uint16_t slot);
bool slot_set_is_full(const struct slot_set *set);

/* Whether a DBSIZE that is limited to `set` counts the shard. Shards know only their total number
 * of keys. So a shard is counted whole if `set` has the shard's first slot (slot 0 if it owns no
 * slots), and else not at all. */
bool slot_set_counts_shard(const struct slot_set *set,
                           const struct placement *placement,
                           group_id group);

/* Returns the first position in scan order (key_place in db/machine/keys.h) from `place` on whose
 * slot is in the set, or KEY_PLACE_END. */
uint64_t slot_set_next_place(const struct slot_set *set, uint64_t place);
/* Appends the keys that are in the set, and returns their number. `keys` are bulk replies. */
size_t slot_set_filter_keys(const struct slot_set *set, struct bytes keys, struct buf *out);
/* A hash of the set, from 1 to KEY_CURSOR_TAG_MAX, by which a SCAN cursor names it. */
uint8_t slot_set_tag(const struct slot_set *set);

#endif
