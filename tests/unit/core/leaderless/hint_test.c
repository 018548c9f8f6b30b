/* The encoding of hints, and the rule for accepting one. */
#include "base/prng.h"
#include "core/leaderless/hint.h"
#include "harness/test.h"

#define SIZE_MAX_ENCODED 256

static struct bytes encode_record(const struct leaderless_record *record, uint8_t *out)
{
    struct writer w = writer_of(out, SIZE_MAX_ENCODED);
    leaderless_record_encode(record, &w);
    REQUIRE(!w.failed);
    return bytes_of(out, writer_size(&w));
}

static bool reads(struct bytes in, struct hint *out_hint)
{
    struct reader r = reader_of(in);
    hint_read(&r, out_hint);
    return reader_is_done(&r);
}

static bool survives(const struct hint *hint)
{
    uint8_t bytes[SIZE_MAX_ENCODED];
    struct writer w = writer_of(bytes, sizeof bytes);
    struct hint back = {0};
    hint_write(&w, hint);
    REQUIRE(!w.failed && writer_size(&w) <= HINT_HEAD_MAX + hint->record.size);
    for (size_t size = 0; size < writer_size(&w); size++) {
        REQUIRE(!reads(bytes_of(bytes, size), &back));
    }
    return reads(bytes_of(bytes, writer_size(&w)), &back) && back.group == hint->group &&
           back.map_version == hint->map_version && back.target_count == hint->target_count &&
           memcmp(back.targets, hint->targets, sizeof back.targets) == 0 &&
           bytes_equal(back.record, hint->record);
}

TEST(any_hint_is_read_back_and_no_prefix_of_it_is)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 200; i++) {
        uint8_t memory[SIZE_MAX_ENCODED];
        const uint64_t text = prng_next(&prng);
        const struct leaderless_record record = {.version = {.dot = {prng_next(&prng) | 1, 3}},
                                                 .key = bytes_of(&text, prng_between(&prng, 1, 8)),
                                                 .value = bytes_of(&text, prng_below(&prng, 9))};
        struct hint hint = {.group = (group_id)prng_next(&prng),
                            .map_version = prng_next(&prng),
                            .target_count = prng_between(&prng, 1, REPLICAS_MAX),
                            .record = encode_record(&record, memory)};
        for (size_t k = 0; k < hint.target_count; k++) {
            hint.targets[k] = (node_id)(100 * k + prng_between(&prng, 1, 99));
        }
        EXPECT(survives(&hint));
    }
}

TEST(a_repeated_target_and_a_record_without_its_key_are_refused)
{
    uint8_t memory[SIZE_MAX_ENCODED];
    struct leaderless_record record = {.version = {.dot = {5, 3}}, .key = bytes_of_text("k")};
    struct hint hint = {
        .target_count = 2, .targets = {1, 1}, .record = encode_record(&record, memory)};
    EXPECT(!survives(&hint));
    hint.targets[1] = 2;
    EXPECT(survives(&hint));
    record = (struct leaderless_record){.version = record.version, .is_head = true};
    hint.record = encode_record(&record, memory);
    EXPECT(!survives(&hint));
}

TEST(a_hint_is_needed_only_if_it_is_new_and_its_origin_is_still_a_replica)
{
    const struct holders holders = {.count = 1, .members = {{.node = 3, .origin = 3}}};
    const struct vector applied = {.count = 1, .entries = {{100, 3}}};
    EXPECT(hint_is_needed((struct dot){101, 3}, &applied, 50, &holders));
    EXPECT(!hint_is_needed((struct dot){100, 3}, &applied, 50, &holders));
    EXPECT(!hint_is_needed((struct dot){101, 3}, &applied, 101, &holders));
    EXPECT(!hint_is_needed((struct dot){101, 4}, &applied, 50, &holders));
}
