#include "node/router/scan/scan_cursor.h"

#include "core/cluster/placement.h"
#include "db/keys/key_cursor.h"

#define MERGED_FIRST ((uint64_t)(CLUSTER_SHARDS_MAX - 1) << SCAN_PLACE_BITS)
/* The very last place (key position) has no cursor of its own: INT64_MAX is refused, as in release
 * 0.1.0. */
#define MERGED_LAST ((uint64_t)INT64_MAX - 1)

static bool has_places(const struct cluster_keyspace *keyspace)
{
    return keyspace->placement == CLUSTER_PLACEMENT_SLOTS ||
           keyspace->placement == CLUSTER_PLACEMENT_FULL;
}

enum scan_order scan_order_of(const struct cluster_keyspace *keyspace,
                              uint16_t cluster_version,
                              uint64_t cursor)
{
    if (has_places(keyspace)) {
        return SCAN_BY_PLACE;
    }
    if (cursor >= MERGED_FIRST || keyspace->changed != keyspace->created ||
        (cursor == 0 && cluster_version >= CLUSTER_VERSION_2)) {
        return SCAN_MERGED;
    }
    return keyspace->shard_count == 1 ? SCAN_BY_PLACE : SCAN_BY_SHARD;
}

bool scan_order_is_stable(const struct cluster_keyspace *keyspace, uint16_t cluster_version)
{
    return has_places(keyspace) || keyspace->changed == keyspace->created ||
           cluster_version >= CLUSTER_VERSION_2;
}

uint64_t scan_cursor_at(enum scan_order order, uint64_t shard, uint64_t place)
{
    const uint64_t coarse = place >> KEY_PLACE_COARSE_BITS;
    if (order == SCAN_MERGED) {
        return MERGED_FIRST + coarse < MERGED_LAST ? MERGED_FIRST + coarse : MERGED_LAST;
    }
    return order == SCAN_BY_SHARD ? shard << SCAN_PLACE_BITS | coarse
                                  : coarse << KEY_PLACE_COARSE_BITS;
}

bool scan_merges(const struct cluster_keyspace *keyspace, enum scan_order order)
{
    return order == SCAN_MERGED || placement_has_prefixes(keyspace);
}

bool scan_merged_place(enum scan_order order, uint64_t cursor, uint64_t *out_place)
{
    if (order == SCAN_BY_PLACE) {
        *out_place = cursor;
        return cursor < KEY_PLACE_END;
    }
    if (cursor > MERGED_LAST) {
        return false;
    }
    *out_place = cursor >= MERGED_FIRST ? (cursor - MERGED_FIRST) << KEY_PLACE_COARSE_BITS : 0;
    return true;
}

uint64_t scan_cursor_from_client(uint16_t cluster_version, uint64_t cursor)
{
    if (cluster_version < CLUSTER_VERSION_2 || !key_cursor_is_short(cursor)) {
        return cursor;
    }
    const bool is_merged = key_cursor_is_merged(cursor);
    return scan_cursor_at(is_merged ? SCAN_MERGED : SCAN_BY_PLACE, 0, key_cursor_place(cursor));
}

uint64_t scan_cursor_for_client(uint16_t cluster_version, enum scan_order order, uint64_t cursor)
{
    const bool has_version_4 = cluster_version >= CLUSTER_VERSION_4;
    uint64_t place = 0;
    if (order == SCAN_BY_SHARD && cursor > 3 && key_cursor_is_short(cursor)) {
        return cursor / 4 * 4; /* Slightly earlier, so it is not mistaken for a short cursor. */
    }
    if (cluster_version < CLUSTER_VERSION_3 || cursor == 0) {
        return cursor;
    }
    if (cursor >= MERGED_FIRST && scan_merged_place(SCAN_MERGED, cursor, &place)) {
        return key_cursor_of(place, true, has_version_4);
    }
    return order == SCAN_BY_PLACE && cursor < KEY_PLACE_END
               ? key_cursor_of(cursor, false, has_version_4)
               : cursor;
}

uint64_t scan_place_of(struct bytes key)
{
    return key_place(key) >> KEY_PLACE_COARSE_BITS << KEY_PLACE_COARSE_BITS;
}

bool scan_is_behind(struct bytes key, struct bytes before)
{
    const uint64_t place = key_place(key);
    const uint64_t place_before = key_place(before);
    if (place != place_before) {
        return place > place_before;
    }
    const size_t size = key.size < before.size ? key.size : before.size;
    const int order = size > 0 ? memcmp(key.data, before.data, size) : 0;
    return order > 0 || (order == 0 && key.size > before.size);
}
