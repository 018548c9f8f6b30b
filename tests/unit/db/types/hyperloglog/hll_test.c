/* HyperLogLog: its format and its commands. Expected bytes and counts are those of Redis 7.0.15. */
#include "base/prng.h"
#include "db/types/hyperloglog/hll.h"
#include "harness/seeds.h"
#include "unit/db/rows.h"

#define CORRUPT   "-INVALIDOBJ Corrupted HLL object detected"
#define NO_SKETCH "-WRONGTYPE Key is not a valid HyperLogLog string value."

static void add(struct hll *hll, struct bytes element)
{
    const struct hll_update update = hll_update_of(element);
    if (update.rank > hll->registers[update.index]) {
        hll->registers[update.index] = update.rank;
    }
}

TEST(bytes_are_those_of_redis)
{
    static const char wanted[] = "HYLL\1\0\0\0\0\0\0\0\0\0\0\x80"
                                 "C\xf4\x80S;\x84I\xc0\x80P\xb1\x84K\xfb\x80"
                                 "BZ";
    struct bench bench;
    bench_open(&bench);
    const struct request request = {
        .op = command_rows[CMD_PFADD].op,
        ARGS(T("h"), T("a"), T("b"), T("c"), T(""), T("a longer element"))};
    EXPECT(write_one(&bench, request).integer == 1);
    EXPECT(bytes_equal(line_format(&bench, "GET h").bytes, bytes_of(wanted, sizeof wanted - 1)));
    bench_close(&bench);
}

TEST(counts_and_sizes_are_those_of_redis)
{
    static const int64_t steps[][3] = {
        {100, 285, 100}, {1000, 1906, 1008}, {2000, 12304, 2000}, {20000, 12304, 19901}};
    struct hll hll = {0};
    struct buf text = {0};
    int added = 0;
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        for (; added < steps[i][0]; added++) {
            buf_clear(&text);
            buf_append_format(&text, "e%d", added);
            add(&hll, buf_bytes(&text));
        }
        buf_clear(&text);
        hll_encode(&hll, &text);
        EXPECT((int64_t)buf_size(&text) == steps[i][1] && hll_count(&hll) == steps[i][2]);
    }
    buf_deinit(&text);
    /* Half of the registers are saturated, and then all. */
    for (size_t i = 0; i < HLL_REGISTERS; i++) {
        hll.registers[i] = i % 4 < 2 ? 51 : 20;
    }
    EXPECT(hll_count(&hll) == INT64_C(24785312068));
    memset(hll.registers, 51, HLL_REGISTERS);
    EXPECT(hll_count(&hll) == INT64_MAX);
}

/* Counting and editing without decoding must agree with decoding, also for a damaged sketch. */
static void check_lookups(struct prng *prng, struct bytes stored)
{
    if (!hll_has_header(stored)) {
        return;
    }
    struct hll hll = {0};
    const bool is_valid = hll_merge(&hll, stored);
    int64_t count = 0;
    REQUIRE(hll_count_stored(stored, &count) == is_valid &&
            (!is_valid || count == hll_count(&hll)));
    struct buf edited = {0};
    buf_append(&edited, stored);
    for (size_t i = 0; i < 40 && !hll_is_dense(stored); i++) {
        size_t index = i == 0 ? 0 : i == 1 ? HLL_REGISTERS - 1 : prng_below(prng, HLL_REGISTERS);
        while (i % 2 == 1 && index + 1 < HLL_REGISTERS && hll.registers[index] == 0) {
            index++;
        }
        struct hll_update update = {(uint16_t)index, hll.registers[index]};
        REQUIRE(hll_sparse_raise(&edited, update) == (is_valid ? HLL_UNCHANGED : HLL_FAILED));
        update.rank++;
        if (hll_sparse_raise(&edited, update) == HLL_CHANGED) {
            hll.registers[index]++;
        } else {
            REQUIRE(!is_valid || update.rank > 32 || buf_size(&edited) + 3 > HLL_SPARSE_SIZE_MAX);
        }
    }
    struct hll again = {0};
    REQUIRE(hll_merge(&again, buf_bytes(&edited)) == is_valid);
    REQUIRE(memcmp(hll.registers, again.registers, HLL_REGISTERS) == 0);
    buf_deinit(&edited);
}

TEST(any_registers_survive_encoding_and_damage_is_harmless)
{
    for (uint64_t seed = 0; seed < seeds_count(100, 20000); seed++) {
        seeds_announce(seed);
        struct prng prng;
        prng_init(&prng, seed);
        struct hll hll = {0};
        const uint64_t rank_max = prng_between(&prng, 1, 63);
        for (uint64_t runs = prng_below(&prng, 1U << (seed % 13)); runs > 0; runs--) {
            const size_t size = prng_between(&prng, 1, 6);
            memset(hll.registers + prng_below(&prng, HLL_REGISTERS - size + 1),
                   (int)prng_between(&prng, 1, rank_max), size);
        }
        struct buf stored = {0};
        struct hll again = {0};
        hll_encode(&hll, &stored);
        EXPECT(hll_has_header(buf_bytes(&stored)) && hll_merge(&again, buf_bytes(&stored)));
        EXPECT(memcmp(hll.registers, again.registers, HLL_REGISTERS) == 0);
        check_lookups(&prng, buf_bytes(&stored));
        const struct bytes cut = bytes_of(stored.data, prng_below(&prng, buf_size(&stored)));
        EXPECT(!hll_has_header(cut) || !hll_merge(&again, cut));
        stored.data[prng_below(&prng, buf_size(&stored))] = (uint8_t)prng_next(&prng);
        check_lookups(&prng, cut);
        check_lookups(&prng, buf_bytes(&stored));
        if (hll_has_header(buf_bytes(&stored)) && hll_merge(&again, buf_bytes(&stored))) {
            EXPECT(hll_count(&again) >= 0);
        }
        buf_deinit(&stored);
    }
}

TEST(commands_add_merge_and_refuse_what_is_no_sketch)
{
    static const char *const rows[][2] = {
        {"PFCOUNT a", ":0"},
        {"PFADD a", ":1"},
        {"PFADD a", ":0"},
        {"PFADD a x y z", ":1"},
        {"PFADD a y", ":0"},
        {"PFADD b z w", ":1"},
        {"PFCOUNT a b none", ":4"},
        {"PEXPIREAT a 4000000000000", ":1"},
        {"PFMERGE a b none", "+OK"},
        {"PFCOUNT a", ":4"},
        {"PEXPIRETIME a", ":4000000000000"},
        /* A count that Redis has cached is used until the sketch changes. */
        {"BITFIELD a SET u8 #8 77 SET u8 #15 0", "*2 :0 :128"},
        {"PFCOUNT a", ":77"},
        {"PFADD a v", ":1"},
        {"PFCOUNT a", ":5"},
        {"SETRANGE b 100000 x", ":100001"},
        {"PFCOUNT b", CORRUPT},
        {"PFADD b q", CORRUPT},
        {"PFMERGE c a b", CORRUPT},
        {"EXISTS c", ":0"},
        {"SET s HYLL", "+OK"},
        {"PFADD s x", NO_SKETCH},
        {"PFCOUNT a s", NO_SKETCH},
        {"RPUSH l x", ":1"},
        {"PFMERGE l a", WRONG_TYPE},
    };
    struct bench bench;
    bench_open(&bench);
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    bench_close(&bench);
}

TEST(adding_to_a_dense_sketch_in_place_gives_the_bytes_of_encoding_it)
{
    struct bench bench;
    bench_open(&bench);
    struct hll hll = {0};
    struct buf text = {0};
    for (int i = 0; i < 2400; i += 6) {
        (void)line_format(&bench, "PFADD h %d %d %d %d %d %d", i, i + 1, i + 2, i + 3, i + 4,
                          i + 5);
        for (int k = i; k < i + 6; k++) {
            buf_clear(&text);
            buf_append_format(&text, "%d", k);
            add(&hll, buf_bytes(&text));
        }
    }
    buf_clear(&text);
    hll_encode(&hll, &text);
    EXPECT(buf_size(&text) == HLL_DENSE_SIZE && line_says(&bench, RESP2, "PFADD h 7", ":0"));
    EXPECT(bytes_equal(line_format(&bench, "GET h").bytes, buf_bytes(&text)));
    buf_deinit(&text);
    bench_close(&bench);
}

TEST(only_entries_of_version_4_leave_distant_runs_as_they_are)
{
    /* Empty, with two single zeros at its start. */
    static const char loose[] = "HYLL\1\0\0\0\0\0\0\0\0\0\0\0\0\0\x7f\xfd";
    for (size_t is_new = 0; is_new < 2; is_new++) {
        struct bench bench;
        bench_open(&bench);
        (void)write_one(&bench, (struct request){.op = OP_SET,
                                                 ARGS(T("h"), bytes_of(loose, sizeof loose - 1))});
        const struct request request = {.op = command_rows[CMD_PFADD].op,
                                        .follows_version_3 = true,
                                        .follows_version_4 = is_new,
                                        ARGS(T("h"), T("a"))};
        EXPECT(write_one(&bench, request).integer == 1 &&
               line_says(&bench, RESP2, "PFCOUNT h", ":1"));
        EXPECT(line_format(&bench, "GET h").bytes.size == HLL_HEADER_SIZE + 5 + 2 * is_new);
        bench_close(&bench);
    }
}

static void apply_line(struct bench *bench, const char *text)
{
    struct line line;
    REQUIRE(line_parse(bench, text, &line));
    (void)apply(bench, &line.request);
}

TEST(a_rollback_undoes_edits_of_a_dense_sketch_that_the_batch_has_written)
{
    static const char *const edits[] = {"PFADD h b c",
                                        "SETBIT h 9000 1",
                                        "PFADD h d",
                                        "SETRANGE h 99 abc",
                                        "BITFIELD h SET u8 800 7 INCRBY u8 800 1",
                                        "EXPIRE h 100",
                                        "EXPIRE h 200",
                                        "PFADD h e"};
    const size_t count = sizeof edits / sizeof *edits;
    for (size_t kept = 0; kept <= count; kept++) {
        struct bench benches[2];
        for (size_t i = 0; i < 2; i++) {
            bench_open(&benches[i]);
            apply_line(&benches[i], "SETRANGE h 0 HYLL");
            apply_line(&benches[i], "SETBIT h 98431 0");
        }
        for (size_t i = 0; i < kept; i++) {
            REQUIRE(machine_commit(&benches[0].machine) == Q_OK);
            apply_line(&benches[0], edits[i]);
            apply_line(&benches[1], edits[i]);
        }
        struct machine *machine = &benches[1].machine;
        const struct shard_meta meta = machine->meta;
        const size_t operations = machine->overlay.operation_count;
        for (size_t i = kept; i < count; i++) {
            const size_t before = machine->overlay.bytes;
            apply_line(&benches[1], edits[i]);
            EXPECT(machine->overlay.undo != NULL &&
                   machine->overlay.bytes > before + HLL_DENSE_SIZE);
        }
        machine->meta = meta;
        overlay_rewind(&machine->overlay, operations);
        REQUIRE(machine_commit(machine) == Q_OK && machine_commit(&benches[0].machine) == Q_OK);
        EXPECT(machine_hash(machine) == machine_hash(&benches[0].machine));
        bench_close(&benches[0]);
        bench_close(&benches[1]);
    }
}

TEST(a_cached_count_follows_its_key_and_counts_as_the_same_work)
{
    struct bench bench;
    bench_open(&bench);
    struct hll hll = {0};
    struct buf stored[2] = {0};
    for (size_t i = 0; i < 2; i++) {
        hll.registers[i] = 1;
        hll_encode(&hll, &stored[i]);
    }
    /* Both keys get one version. */
    (void)write_one(&bench, (struct request){.op = OP_MSET,
                                             ARGS(T("a"), buf_bytes(&stored[0]), T("b"),
                                                  buf_bytes(&stored[1]))});
    for (size_t i = 0; i < 2; i++) {
        const uint64_t before = bench.machine.work_steps;
        EXPECT(line_says(&bench, RESP2, "PFCOUNT a", ":1"));
        EXPECT(bench.machine.work_steps == before + HLL_REGISTERS / 16);
        buf_deinit(&stored[i]);
    }
    static const char *const rows[][2] = {
        {"PFCOUNT b", ":2"},   {"RENAME b a", "+OK"},  {"PFCOUNT a", ":2"},   {"PFCOUNT b", ":0"},
        {"APPEND a 0", ":20"}, {"PFCOUNT a", CORRUPT}, {"PFCOUNT a", CORRUPT}};
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    bench_close(&bench);
}

TEST(at_most_4096_keys_are_merged)
{
    static struct bytes keys[4097];
    struct bench bench;
    bench_open(&bench);
    struct request request = {.op = command_rows[CMD_PFCOUNT].op, .args = keys, .arg_count = 4096};
    EXPECT(read_one(&bench, request).kind == REPLY_INTEGER);
    request.arg_count++;
    (void)read_one(&bench, request);
    EXPECT(reply_is_error(buf_bytes(&bench.reply), "TOOBIG"));
    bench_close(&bench);
}
