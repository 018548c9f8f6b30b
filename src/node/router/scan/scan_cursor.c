#include "node/router/scan/scan_cursor.h"

#include "core/cluster/placement.h"
#include "db/keys/key_cursor.h"

#define MERGED_FIRST ((uint64_t)(CLUSTER_SHARDS_MAX - 1) << SCAN_PLACE_BITS)
/* The very last place (key position) has no cursor of its own: INT64_MAX is refused. */
#define MERGED_LAST ((uint64_t)INT64_MAX - 1)

static bool has_places(const struct cluster_keyspace *keyspace)
{
    return keyspace->placement == CLUSTER_PLACEMENT_SLOTS ||
           keyspace->placement == CLUSTER_PLACEMENT_FULL;
}

enum scan_order scan_order_of(const struct cluster_keyspace *keyspace, uint64_t cursor)
{
    /* A script sees only its shard, and so hands out places even where pages are merged. */
    const bool is_place_in_only_shard = cursor != 0 && cursor < MERGED_FIRST &&
                                        keyspace->shard_count == 1 &&
                                        keyspace->changed == keyspace->created;
    return has_places(keyspace) || is_place_in_only_shard ? SCAN_BY_PLACE : SCAN_MERGED;
}

uint64_t scan_cursor_at(enum scan_order order, uint64_t place)
{
    const uint64_t coarse = place >> KEY_PLACE_COARSE_BITS;
    if (order == SCAN_MERGED) {
        return MERGED_FIRST + coarse < MERGED_LAST ? MERGED_FIRST + coarse : MERGED_LAST;
    }
    return coarse << KEY_PLACE_COARSE_BITS;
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

uint64_t scan_cursor_from_client(uint64_t cursor)
{
    if (!key_cursor_is_short(cursor)) {
        return cursor;
    }
    const bool is_merged = key_cursor_is_merged(cursor);
    return scan_cursor_at(is_merged ? SCAN_MERGED : SCAN_BY_PLACE, key_cursor_place(cursor));
}

uint64_t scan_cursor_for_client(enum scan_order order, uint64_t cursor)
{
    if (cursor == 0) {
        return 0;
    }
    uint64_t place = 0;
    if (cursor >= MERGED_FIRST && scan_merged_place(SCAN_MERGED, cursor, &place)) {
        return key_cursor_of(place, true);
    }
    return order == SCAN_BY_PLACE && cursor < KEY_PLACE_END ? key_cursor_of(cursor, false) : cursor;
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
    return bytes_compare(key, before) > 0;
}
