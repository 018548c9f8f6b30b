/* core/leaderless/record: a write comes back from its bytes, and nothing malformed gets through. */
#include "base/err.h"
#include "core/leaderless/record.h"
#include "harness/test.h"

#define SIZE_MAX_HERE (LEADERLESS_RECORD_HEAD_MAX + 16)

struct sample {
    uint8_t bytes[SIZE_MAX_HERE];
    size_t size;
};

static struct sample encode(const struct leaderless_record *record)
{
    struct sample sample;
    struct writer w = writer_of(sample.bytes, sizeof sample.bytes);
    leaderless_record_encode(record, &w);
    REQUIRE(!w.failed);
    sample.size = writer_size(&w);
    return sample;
}

static int decode(const struct sample *sample, size_t size, struct leaderless_record *out_record)
{
    return leaderless_record_decode(bytes_of(sample->bytes, size), out_record);
}

static struct leaderless_record full(void)
{
    struct leaderless_record record = {
        .version = {.dot = {77, 3}, .stamp = {70, 4}, .had_value = true, .expires = 99},
        .key = bytes_of_text("key"),
        .value = bytes_of_text("value"),
    };
    static uint8_t deps[DEPS_SIZE_MAX];
    struct token token = {0};
    for (uint32_t i = 0; i < TOKEN_EXACT_MAX + TOKEN_OTHERS_MAX; i++) {
        token_need(&token, 5, (struct dot){100 + i, i});
    }
    record.deps = deps_encode(&token, true, deps);
    return record;
}

TEST(a_record_survives_its_bytes)
{
    const struct leaderless_record record = full();
    const struct sample sample = encode(&record);
    struct leaderless_record back;
    EXPECT(decode(&sample, sample.size, &back) == Q_OK);
    EXPECT(dot_compare(back.version.dot, record.version.dot) == 0 && back.version.expires == 99);
    EXPECT(dot_compare(back.version.stamp, record.version.stamp) == 0 && back.version.had_value);
    EXPECT(!back.version.is_tombstone && !back.is_head && bytes_equal(back.deps, record.deps));
    EXPECT(bytes_equal(back.key, record.key) && bytes_equal(back.value, record.value));
    EXPECT(leaderless_record_dot(bytes_of(sample.bytes, sample.size)).hlc == 77);
}

TEST(a_deletion_and_a_head_have_no_value)
{
    struct leaderless_record back;
    const struct leaderless_record deletion = {.version = {.dot = {77, 3}, .is_tombstone = true},
                                               .key = bytes_of_text("key")};
    struct sample sample = encode(&deletion);
    EXPECT(decode(&sample, sample.size, &back) == Q_OK && back.version.is_tombstone);
    EXPECT(decode(&sample, sample.size + 1, &back) == Q_EPROTO); /* A value behind it. */
    const struct leaderless_record head = {.version = {.dot = {77, 3}}, .is_head = true};
    sample = encode(&head);
    EXPECT(sample.size == 13);
    EXPECT(decode(&sample, sample.size, &back) == Q_OK && back.is_head && back.key.size == 0);
    EXPECT(decode(&sample, sample.size + 1, &back) == Q_EPROTO);
    const struct leaderless_record all = {
        .version = {.dot = {77, 3}, .is_tombstone = true, .expires = 5},
        .is_head = true,
        .deps = full().deps,
    };
    sample = encode(&all);
    EXPECT(decode(&sample, sample.size, &back) == Q_OK && back.is_head);
    EXPECT(bytes_equal(back.deps, all.deps));
}

TEST(a_record_that_was_cut_before_its_value_is_refused)
{
    const struct leaderless_record record = full();
    const struct sample sample = encode(&record);
    struct leaderless_record back;
    for (size_t size = 0; size < sample.size - record.value.size; size++) {
        EXPECT(decode(&sample, size, &back) == Q_EPROTO);
    }
    EXPECT(decode(&sample, sample.size - record.value.size, &back) == Q_OK);
}

TEST(what_no_writer_writes_is_refused)
{
    const struct leaderless_record record = {.version = {.dot = {77, 3}, .expires = 1},
                                             .key = bytes_of_text("key")};
    const struct sample good = encode(&record);
    struct leaderless_record back;
    EXPECT(decode(&good, good.size, &back) == Q_OK);
    struct sample bad = good;
    bad.bytes[0] |= 16; /* An unknown flag. */
    EXPECT(decode(&bad, bad.size, &back) == Q_EPROTO);
    bad = good;
    bad.bytes[5] = 0; /* No time. */
    EXPECT(decode(&bad, bad.size, &back) == Q_EPROTO);
    bad = good;
    bad.bytes[13] = 0; /* Expires at 0. */
    EXPECT(decode(&bad, bad.size, &back) == Q_EPROTO);
}

TEST(a_record_with_malformed_dependencies_is_refused)
{
    const struct token token = {.seen = 9, .exact_count = 2, .exact = {{5, {8, 1}}, {5, {9, 1}}}};
    for (int packs = 0; packs <= 1; packs++) {
        uint8_t deps[DEPS_SIZE_MAX];
        struct leaderless_record record = full();
        record.deps = deps_encode(&token, packs == 1, deps);
        const struct sample sample = encode(&record);
        EXPECT(decode(&sample, sample.size, &record) == Q_EPROTO);
    }
}

TEST(a_stamp_is_below_its_dot)
{
    struct leaderless_record record = full();
    struct leaderless_record back;
    for (record.version.stamp.hlc = 1; record.version.stamp.hlc < 100; record.version.stamp.hlc++) {
        const struct sample sample = encode(&record);
        EXPECT((decode(&sample, sample.size, &back) == Q_OK) == (record.version.stamp.hlc < 77));
    }
}

TEST(a_key_has_its_largest_size)
{
    static uint8_t bytes[KEY_SIZE_MAX + 64];
    static const uint8_t key[KEY_SIZE_MAX + 1];
    for (size_t size = KEY_SIZE_MAX; size <= KEY_SIZE_MAX + 1; size++) {
        const struct leaderless_record record = {.version = {.dot = {77, 3}},
                                                 .key = bytes_of(key, size)};
        struct writer w = writer_of(bytes, sizeof bytes);
        leaderless_record_encode(&record, &w);
        struct leaderless_record back;
        EXPECT(leaderless_record_decode(bytes_of(bytes, writer_size(&w)), &back) ==
               (size == KEY_SIZE_MAX ? Q_OK : Q_EPROTO));
    }
}
