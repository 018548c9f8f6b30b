/* Seeded streams go from the pairs of a backup to an RDB value, and back to the same pairs. */
#include "base/err.h"
#include "base/hash.h"
#include "base/os/scratch.h"
#include "base/prng.h"
#include "cli/export/stream_encoder.h"
#include "cli/rdb/parts.h"
#include "cli/stream_pairs.h"
#include "harness/seeds.h"
#include "harness/test.h"

struct trip {
    struct stream_encoder encoder;
    struct rdb_parts parts;
    struct reader input;
    struct scratch rooms;
    uint64_t digest; /* Of the pairs that went in, less those that came out. */
};

static void append(void *out, struct bytes bytes)
{
    buf_append(out, bytes);
}

static int read_input(void *context, uint8_t *out, size_t size)
{
    struct trip *trip = context;
    const struct bytes next = read_bytes(&trip->input, size);
    memcpy(out, next.data, next.size);
    return trip->input.failed ? Q_EPROTO : Q_OK;
}

static int take_item(void *context, const struct rdb_item *item)
{
    struct trip *trip = context;
    struct record_part part;
    const int err = rdb_parts_take(&trip->parts, item, &part);
    trip->digest -= err == Q_OK ? hash_bytes_seeded(part.value, hash_bytes(part.name)) : 0;
    return err == Q_EAGAIN ? Q_OK : err;
}

static void add(struct trip *trip, struct stream_pair pair)
{
    struct buf name = {0};
    struct buf value = {0};
    stream_pair_write(&pair, &name, &value);
    trip->digest += hash_bytes_seeded(buf_bytes(&value), hash_bytes(buf_bytes(&name)));
    REQUIRE(stream_encoder_add(&trip->encoder, buf_bytes(&name), buf_bytes(&value)));
    buf_deinit(&name);
    buf_deinit(&value);
}

/* In a backup's order. Consumers and pending entries are sorted by the size of the group's name. */
static void add_stream(struct trip *trip, struct prng *prng, uint64_t entries, size_t groups)
{
    static const char *const names[] = {"", "ab", "b"};
    static const size_t by_size[] = {0, 2, 1};
    const struct bytes fields = bytes_of("\1\0\0\0f\2\0\0\0vv", 11);
    add(trip, (struct stream_pair){.item = {RDB_ITEM_STATE, .state = {.last_id = {entries, 9},
                                                                      .entries_added = 7}}});
    for (uint64_t i = 1; i <= entries; i++) {
        add(trip, (struct stream_pair){.item = {RDB_ITEM_ENTRY, .entry = {{i / 3, i}, fields}}});
    }
    for (size_t g = 0; g < groups; g++) {
        add(trip, (struct stream_pair){
                      .item = {RDB_ITEM_GROUP, .group = {bytes_of_text(names[g]), {g, 1}, -1}}});
    }
    for (size_t i = 0; i < 9; i++) {
        if (by_size[i / 3] < groups) {
            add(trip, (struct stream_pair){
                          {RDB_ITEM_CONSUMER, .consumer = {bytes_of_text(names[i % 3]), 5}},
                          .group = bytes_of_text(names[by_size[i / 3]])});
        }
    }
    for (size_t g = 0; g < 3; g++) {
        for (uint64_t i = 1; i <= entries && by_size[g] < groups; i += prng_between(prng, 1, 2)) {
            add(trip, (struct stream_pair){
                          {RDB_ITEM_PENDING, .pending = {{i / 3, i}, (int64_t)(i + g), i % 5}},
                          bytes_of_text(names[by_size[g]]),
                          bytes_of_text(names[prng_below(prng, 3)])});
        }
    }
}

static void expect_round_trip(void **state_, struct prng *prng, uint64_t entries, size_t groups)
{
    struct trip trip = {.rooms = {.size_max = SIZE_MAX}};
    struct buf value = {0};
    struct rdb_writer writer = {.write = append, .context = &value};
    struct rdb_reader reader = {read_input, scratch_lend, take_item,
                                &trip,      &trip.rooms,  .version = 10};
    stream_encoder_begin(&trip.encoder, &writer);
    add_stream(&trip, prng, entries, groups);
    REQUIRE(stream_encoder_write(&trip.encoder, &writer) == Q_OK);
    trip.input = reader_of(buf_bytes(&value));
    rdb_parts_begin(&trip.parts, RDB_STREAM);
    EXPECT(rdb_read_value(&reader, RDB_TYPE_STREAM_2) == Q_OK && reader_is_done(&trip.input));
    EXPECT(rdb_parts_are_complete(&trip.parts) && trip.digest == 0);
    const bool is_large = entries > 100000;
    EXPECT((trip.parts.pending.file_size > 0) == is_large);
    EXPECT((trip.encoder.nodes.spool.file_size > 0) == is_large);
    scratch_deinit(&trip.rooms);
    rdb_parts_deinit(&trip.parts);
    stream_encoder_deinit(&trip.encoder);
    buf_deinit(&value);
}

TEST(a_stream_keeps_its_entries_groups_consumers_and_pending_entries)
{
    const struct seeds seeds = seeds_of("STREAM_ENCODER", seeds_count(100, 10000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        seeds_announce(seed);
        prng_init(&prng, seed);
        expect_round_trip(state_, &prng, prng_below(&prng, 350), seed % 4);
    }
}

TEST(entries_and_pending_entries_beyond_the_memory_limit_wait_in_a_file)
{
    struct prng prng;
    prng_init(&prng, 1);
    expect_round_trip(state_, &prng, 120000, 1);
}
