#include "db/keys/slot_set.h"

#include "base/check.h"
#include "base/hash.h"
#include "db/keys/key_cursor.h"
#include "db/machine/keys.h"
#include "db/reply.h"

#define WORD_COUNT (SLOT_COUNT / 64)

void slot_set_add_range(struct slot_set *set, uint16_t first, uint16_t last)
{
    Q_CHECK(first <= last && last < SLOT_COUNT);
    for (size_t i = first / 64U; i <= last / 64U; i++) {
        const uint64_t from_first = i == first / 64U ? UINT64_MAX << first % 64 : UINT64_MAX;
        const uint64_t to_last = i == last / 64U ? UINT64_MAX >> (63 - last % 64) : UINT64_MAX;
        set->words[i] |= from_first & to_last;
    }
}

void slot_set_add_all(struct slot_set *set, const struct slot_set *other)
{
    for (size_t i = 0; i < WORD_COUNT; i++) {
        set->words[i] |= other->words[i];
    }
}

bool slot_set_has(const struct slot_set *set, uint16_t slot)
{
    Q_CHECK(slot < SLOT_COUNT);
    return (set->words[slot / 64] >> slot % 64 & 1) != 0;
}

bool slot_set_is_full(const struct slot_set *set)
{
    for (size_t i = 0; i < WORD_COUNT; i++) {
        if (set->words[i] != UINT64_MAX) {
            return false;
        }
    }
    return true;
}

bool slot_set_counts_shard(const struct slot_set *set,
                           const struct placement *placement,
                           group_id group)
{
    for (size_t i = 0; placement->kind == CLUSTER_PLACEMENT_SLOTS && i < placement->count; i++) {
        if (placement->points[i].group == group) {
            return slot_set_has(set, (uint16_t)placement->points[i].start);
        }
    }
    return slot_set_has(set, 0);
}

uint64_t slot_set_next_place(const struct slot_set *set, uint64_t place)
{
    for (uint64_t slot = place >> KEY_PLACE_HASH_BITS; slot < SLOT_COUNT; slot = (slot | 63) + 1) {
        const uint64_t rest = set->words[slot / 64] >> slot % 64;
        if (rest != 0) {
            const uint64_t start = (slot + (uint64_t)__builtin_ctzll(rest)) << KEY_PLACE_HASH_BITS;
            return start > place ? start : place;
        }
    }
    return KEY_PLACE_END;
}

size_t slot_set_filter_keys(const struct slot_set *set, struct bytes keys, struct buf *out)
{
    size_t count = 0;
    struct reply_item key;
    for (struct reader r = reader_of(keys); reply_read(&r, &key);) {
        if (slot_set_has(set, slot_of_key(key.bytes))) {
            reply_bulk(out, key.bytes);
            count++;
        }
    }
    return count;
}

uint8_t slot_set_tag(const struct slot_set *set)
{
    return (uint8_t)(1 + hash_bytes_seeded(bytes_of(set, sizeof *set), 0) % KEY_CURSOR_TAG_MAX);
}
