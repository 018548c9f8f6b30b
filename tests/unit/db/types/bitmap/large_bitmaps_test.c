/* Bitmaps above VALUE_SIZE_MAX: their limits, and their memory. */
#include "base/os/heap.h"
#include "db/types/string/chunks.h"
#include "unit/db/rows.h"

#define MIB ((size_t)1024 * 1024)
#define TOO_LONG(limit)                                                                            \
    "-TOOBIG 536870912 bytes of a bitmap do not fit into a reply of " limit                        \
    " MiB; read it in parts with GETRANGE"

/* The key b has its first and its last possible bit set. */
static void open_with_bitmap(struct bench *bench)
{
    bench_open(bench);
    bench_use_trees(bench);
    bench->follows_version_3 = true;
    bench->bitmap_size_max = BITMAP_SIZE_MAX;
    REQUIRE(line_says(bench, RESP2, "SETBIT b 0 1", ":0"));
    REQUIRE(line_says(bench, RESP2, "SETBIT b 4294967295 1", ":0"));
}

static bool is_too_big(struct bench *bench, const char *line)
{
    (void)line_run(bench, line);
    return reply_is_error(buf_bytes(&bench->reply), "TOOBIG");
}

TEST(commands_on_a_sparse_bitmap_take_little_memory_and_work)
{
    static const char *const rows[][2] = {
        {"STRLEN b", ":536870912"},
        {"BITCOUNT b", ":2"},
        {"BITCOUNT b 1 -2 BIT", ":0"},
        {"BITPOS b 1 1", ":4294967295"},
        {"BITPOS b 0 3000000003 -1 BIT", ":3000000003"},
        {"BITFIELD c SET u8 #536870911 65 SET u8 #300000000 255", "*2 :0 :0"},
        {"GETRANGE c -1 -1", "$1 A"},
        {"BITOP XOR d b c none", ":536870912"},
        {"BITCOUNT d", ":10"},
        {"BITOP AND c b c", ":536870912"},
        {"BITPOS c 1", ":4294967295"},
        {"COPY c d REPLACE", ":1"},
        {"SETRANGE d 1 A", ":536870912"},
        {"BITCOUNT d", ":3"},
        {"SET d x", "+OK"},
        {"DEL b c", ":2"},
    };
    struct bench bench;
    open_with_bitmap(&bench);
    (void)write_one(&bench, (struct request){.op = OP_MEMORY_LIMIT, .a = (int64_t)MIB / 8});
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    EXPECT(bench.machine.work_steps < 200000);
    bench_close(&bench);
}

TEST(commands_that_need_the_whole_value_are_refused_and_change_nothing)
{
    static const char *const rows[][2] = {
        {"GET b", TOO_LONG("64")},
        {"GETRANGE b 0 -1", TOO_LONG("64")},
        {"MGET none b", TOO_LONG("64")},
        {"GETDEL b", TOO_LONG("32")},
        {"GETEX b EX 1", TOO_LONG("32")},
        {"GETSET b x", TOO_LONG("32")},
        {"INCR b", "-ERR value is not an integer or out of range"},
        {"INCRBYFLOAT b 1", "-ERR value is not a valid float"},
        {"RPUSH l b", ":1"},
        {"SORT l ALPHA GET *",
         "-ERR a pattern of SORT names a bitmap that is too large to be read whole"},
        {"BITOP OR b b l", WRONG_TYPE},
        {"Q.BITRESTORE b 0 x -1 y", "-ERR offset is out of range"},
        {"TTL b", ":-1"},
        {"BITCOUNT b", ":2"},
    };
    struct bench bench;
    open_with_bitmap(&bench);
    EXPECT(is_too_big(&bench, "DUMP b") && is_too_big(&bench, "APPEND b x"));
    EXPECT(is_too_big(&bench, "LCS b none"));
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    (void)read_one(&bench, (struct request){.op = OP_SCAN, .b = 9, .flags = REQUEST_SCAN_VALUES});
    EXPECT(buf_size(&bench.reply) < 100);
    bench_close(&bench);
}

TEST(the_limit_is_that_of_the_request)
{
    static const char *const lines[] = {"SETBIT c 134217728 1", "BITFIELD c SET u2 134217727 1",
                                        "BITOP OR c b", "Q.BITRESTORE c 16777216 x"};
    struct bench bench;
    open_with_bitmap(&bench);
    EXPECT(is_too_big(&bench, "BITFIELD b SET u2 4294967295 1"));
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        bench.bitmap_size_max = VALUE_SIZE_MAX;
        EXPECT(line_says(&bench, RESP2, lines[i],
                         "-TOOBIG the value would exceed 16777216 bytes (bitmap-size-max)"));
        bench.bitmap_size_max = 0; /* As in old log entries. */
        EXPECT(line_says(
            &bench, RESP2, lines[i],
            "-TOOBIG the value would exceed 16777216 bytes (the largest value-size-max)"));
        bench.bitmap_size_max = BITMAP_SIZE_MAX;
        EXPECT(!is_too_big(&bench, lines[i]));
    }
    bench_close(&bench);
}

TEST(bitop_builds_a_result_above_the_memory_limit_only_if_its_entry_has_a_size_limit)
{
    struct bench bench;
    open_with_bitmap(&bench);
    (void)write_one(&bench, (struct request){.op = OP_MEMORY_LIMIT, .a = (int64_t)MIB});
    EXPECT(line_says(&bench, RESP2, "SETBIT c 31999999 1", ":0"));
    bench.bitmap_size_max = 0;
    EXPECT(is_too_big(&bench, "BITOP NOT c c"));
    bench.bitmap_size_max = BITMAP_SIZE_MAX;
    EXPECT(line_says(&bench, RESP2, "BITOP NOT c c", ":4000000"));
    EXPECT(line_says(&bench, RESP2, "BITPOS c 0", ":31999999"));
    bench_close(&bench);
}

TEST(bitop_counts_a_source_in_one_row_as_work_for_each_window_that_reads_it)
{
    struct bench bench;
    open_with_bitmap(&bench);
    EXPECT(line_says(&bench, RESP2, "SETBIT small 33554431 1", ":0"));
    EXPECT(line_says(&bench, RESP2, "BITOP OR row small", ":4194304"));
    EXPECT(line_says(&bench, RESP2, "SETBIT c 134217728 1", ":0"));
    const uint64_t before = bench.machine.work_steps;
    EXPECT(line_says(&bench, RESP2, "BITOP OR d c row", ":16777217"));
    EXPECT(bench.machine.work_steps - before >= 4 * (4 * MIB / 16));
    bench_close(&bench);
}

TEST(without_a_memory_limit_a_large_result_is_still_written_early)
{
    static const char *const lines[] = {"BITOP NOT c c", "COPY c d"};
    struct bench bench;
    open_with_bitmap(&bench);
    EXPECT(line_says(&bench, RESP2, "SETBIT c 134217728 1", ":0"));
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        struct line line;
        REQUIRE(line_parse(&bench, lines[i], &line));
        EXPECT(apply(&bench, &line.request).integer > 0 && bench.machine.overlay.bytes < MIB);
    }
    REQUIRE(machine_commit(&bench.machine) == Q_OK);
    EXPECT(line_says(&bench, RESP2, "BITPOS d 0", ":134217728"));
    bench_close(&bench);
}

TEST(one_command_edits_more_chunks_than_a_value_of_16_mib_has)
{
    const size_t chunk_count = VALUE_SIZE_MAX / CHUNK_SIZE + 10;
    const size_t count = chunk_count + 20; /* The first chunks are edited twice. */
    uint8_t *texts = heap_alloc(count * 20);
    struct bytes *args = heap_alloc((1 + 2 * count) * sizeof *args);
    args[0] = T("c");
    for (size_t i = 0; i < count; i++) {
        const size_t offset = (chunk_count - i % chunk_count) * CHUNK_SIZE + i / chunk_count;
        args[1 + 2 * i] =
            bytes_of(texts + 20 * i, bytes_from_int64((int64_t)offset, texts + 20 * i));
        args[2 + 2 * i] = T("@");
    }
    struct bench bench;
    open_with_bitmap(&bench);
    (void)write_one(&bench, (struct request){.op = command_rows[CMD_Q_BITRESTORE].op,
                                             .a = BITMAP_SIZE_MAX,
                                             .args = args,
                                             .arg_count = 1 + 2 * count});
    EXPECT(line_format(&bench, "BITCOUNT c").integer == (int64_t)count);
    bench_close(&bench);
    heap_free(args);
    heap_free(texts);
}
