/* store/cache/row_directory: the segments of the row cache's hash table. */
#include "base/hash.h"
#include "harness/test.h"
#include "store/cache/row_directory.h"

#define ROWS 40000

static struct row_directory directory;

static uint32_t hash_of(size_t number)
{
    return (uint32_t)hash_bytes(bytes_of(&number, sizeof number));
}

/* The slot that has the hash, or else the free one at which its probing ends. */
static size_t probe(uint32_t hash)
{
    const struct row_slot *slots = row_directory_slots(&directory, hash);
    size_t at = hash & directory.slot_mask;
    while (slots[at].row != NULL && slots[at].hash != hash) {
        at = (at + 1) & directory.slot_mask;
    }
    return at;
}

static struct row_slot *slot_of(uint32_t hash)
{
    return &row_directory_slots(&directory, hash)[probe(hash)];
}

TEST(segments_merge_into_slots_that_exist_and_keep_their_rows)
{
    static uint64_t storage[64];
    row_directory_init(&directory);
    for (size_t i = 0; i < ROWS; i++) {
        REQUIRE(slot_of(hash_of(i))->row == NULL);
        *slot_of(hash_of(i)) = (struct row_slot){.hash = hash_of(i), .row = (struct row *)storage};
        row_directory_note_added(&directory, hash_of(i));
    }
    REQUIRE(directory.segment_count > 8);
    for (size_t i = 0; i < ROWS; i++) {
        const uint32_t hash = hash_of(i);
        REQUIRE(slot_of(hash)->row != NULL);
        struct row_segment *segment =
            row_directory_segment(&directory, row_directory_index(&directory, hash));
        const struct row_slot *slots = segment->slots;
        row_directory_remove(&directory, segment, probe(hash));
        row_directory_merge(&directory, segment);
        REQUIRE(row_directory_slots(&directory, hash) == slots);
    }
    EXPECT(directory.segment_count == 1 && directory.depth == 0 && directory.entries[0].count == 0);
    row_directory_deinit(&directory);
}
