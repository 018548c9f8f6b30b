/* RESTORE of damaged payloads whose checksums fit. Every replica runs it, so none may crash it. */
#include "base/prng.h"
#include "harness/seeds.h"
#include "unit/db/collection/rows.h"
#include "unit/db/rows.h"
#include "wire/rdb/rdb.h"

#include <glob.h>

static struct reply_item restore(struct bench *bench, struct bytes payload)
{
    return write_one(bench, (struct request){.op = command_rows[CMD_RESTORE_DUMP].op,
                                             ARGS(T("k"), T("0"), payload, T("REPLACE"))});
}

/* The caller owns the result, which is empty if there is no key. */
static struct buf dump(struct bench *bench)
{
    struct buf payload = {0};
    const struct reply_item item = line_format(bench, "DUMP k");
    REQUIRE(item.kind == REPLY_BULK || item.kind == REPLY_NIL);
    buf_append(&payload, item.bytes);
    return payload;
}

static void damage(struct prng *prng, uint8_t *payload, size_t size)
{
    for (uint64_t left = prng_between(prng, 1, 3); left > 0; left--) {
        uint8_t *byte = &payload[prng_below(prng, size - 10)];
        *byte =
            (uint8_t)(prng_chance(prng, 1, 2) ? prng_next(prng) : *byte + prng_below(prng, 3) - 1);
    }
    const uint64_t checksum = rdb_checksum(0, bytes_of(payload, size - 8));
    memcpy(payload + size - 8, &checksum, 8);
}

/* Returns whether the payload was accepted. */
static bool restore_or_refuse(struct bench *bench, struct bytes payload)
{
    static const char *const uses[] = {"XINFO STREAM k FULL",
                                       "XPENDING k g",
                                       "XADD k * f v",
                                       "XAUTOCLAIM k g d 0 0",
                                       "XREADGROUP GROUP g c STREAMS k >",
                                       "XINFO GROUPS k",
                                       "XGROUP DELCONSUMER k g c"};
    struct buf before = dump(bench);
    const bool is_accepted = restore(bench, payload).kind == REPLY_STATUS;
    if (is_accepted) {
        buf_deinit(&before);
        before = dump(bench);
        REQUIRE(buf_size(&before) == 0 || restore(bench, buf_bytes(&before)).kind == REPLY_STATUS);
    }
    struct buf after = dump(bench);
    REQUIRE(bytes_equal(buf_bytes(&before), buf_bytes(&after)));
    for (size_t i = 0; is_accepted && i < sizeof uses / sizeof uses[0]; i++) {
        (void)line_run(bench, uses[i]);
        REQUIRE(!reply_is_error(buf_bytes(&bench->reply), "ERR storage:"));
    }
    buf_deinit(&before);
    buf_deinit(&after);
    return is_accepted;
}

TEST(a_payload_changes_nothing_or_gives_a_value_that_can_be_dumped_and_restored_again)
{
    glob_t samples;
    struct bench bench;
    size_t accepted = 0;
    const struct seeds seeds = seeds_of("RESTORE", seeds_count(5000, 500000));
    EXPECT(glob(TEST_SOURCE_DIR "/fuzz/corpus/rdb/*_*", 0, NULL, &samples) == 0);
    bench_open(&bench);
    bench_use_trees(&bench);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        uint8_t payload[1024];
        struct prng prng;
        FILE *file = fopen(samples.gl_pathv[seed % samples.gl_pathc], "rb");
        EXPECT(file != NULL);
        const size_t size = fread(payload, 1, sizeof payload, file);
        EXPECT(fclose(file) == 0 && size > 10);
        seeds_announce(seed);
        prng_init(&prng, seed);
        damage(&prng, payload, size);
        bench.ms++;
        accepted += restore_or_refuse(&bench, bytes_of(payload, size));
    }
    EXPECT(seeds.count < 100 || (accepted > seeds.count / 10 && accepted < seeds.count));
    (void)line_format(&bench, "DEL k");
    (void)maintain_fully(&bench);
    EXPECT(rows_of_space(&bench, SPACE_PAGE) == 0 && rows_of_space(&bench, SPACE_EXPIRY) == 0);
    globfree(&samples);
    bench_close(&bench);
}
