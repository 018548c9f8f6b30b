/* The list of staged parts: its encoding, and the positions that it can go back to. */
#include "base/prng.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "node/raft/snapshot/parts.h"

#define PARTS_MAX 20

static bool survives(struct prng *prng)
{
    struct snapshot_progress at[PARTS_MAX + 1] = {{.group = 3, .id = prng_next(prng), .index = 9}};
    struct snapshot_parts parts = {0};
    const uint32_t count = (uint32_t)prng_between(prng, 1, PARTS_MAX);
    for (uint32_t i = 1; i <= count; i++) {
        at[i] = at[i - 1];
        at[i].part_count = i;
        at[i].sequence += (uint32_t)prng_between(prng, 1, 1000);
        at[i].size += prng_below(prng, UINT32_MAX);
        at[i].checksum = prng_next(prng);
        snapshot_parts_add(&parts, &at[i], ~at[i].checksum);
    }
    parts.is_complete = count % 2 == 0;
    struct buf out = {0};
    snapshot_parts_append(&out, &parts);
    snapshot_parts_clear(&parts);
    for (size_t size = 0; size < buf_size(&out); size++) {
        REQUIRE(!snapshot_parts_read(bytes_of(out.data, size), &parts));
    }
    REQUIRE(snapshot_parts_read(buf_bytes(&out), &parts));
    REQUIRE(parts.is_complete == (count % 2 == 0));
    for (uint32_t i = count; i > 0; i--) {
        REQUIRE(memcmp(&parts.end, &at[i], sizeof parts.end) == 0);
        REQUIRE(parts.items[i - 1].file_hash == ~at[i].checksum);
        snapshot_parts_rewind(&parts, i - 1);
    }
    const bool is_at_start =
        memcmp(&parts.end, &at[0], sizeof parts.end) == 0 && !parts.is_complete;
    snapshot_parts_clear(&parts);
    buf_deinit(&out);
    return is_at_start;
}

TEST(a_list_is_read_back_only_whole_and_rewinds_to_each_part)
{
    const struct seeds seeds = seeds_of("SNAPSHOT_PARTS", seeds_count(50, 5000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        seeds_announce(seed);
        EXPECT(survives(&prng));
    }
}
