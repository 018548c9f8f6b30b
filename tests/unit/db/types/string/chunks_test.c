/* Long strings that are edited, and so stored in chunks. */
#include "base/prng.h"
#include "db/types/string/chunks.h"
#include "db/types/string/string_value.h"
#include "unit/db/rows.h"

#define MODEL_SIZE_MAX ((size_t)96 * 1024)

static uint8_t tag_of(struct bench *bench, const char *key)
{
    struct value value;
    REQUIRE(value_read(&bench->machine, T(key), &value) == Q_OK);
    const uint8_t tag = value.type;
    value_release(&bench->machine, &value);
    return tag;
}

/* The bytes that a command line hands to the engine. */
static size_t written_by(struct bench *bench, const char *text)
{
    struct line line;
    REQUIRE(line_parse(bench, text, &line));
    REQUIRE(apply(bench, &line.request).kind == REPLY_INTEGER);
    size_t size = 0;
    for (size_t i = 0; i < bench->machine.overlay.operation_count; i++) {
        size += bench->machine.overlay.operations[i].value.size;
    }
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    return size;
}

TEST(an_edit_of_a_long_string_writes_little_once_the_shard_has_trees)
{
    const size_t size = (size_t)1024 * 1024;
    struct bench bench;
    bench_open(&bench);
    (void)line_format(&bench, "SETRANGE s %zu x", size);
    EXPECT(written_by(&bench, "APPEND s y") > size && tag_of(&bench, "s") == VALUE_STRING);
    bench_use_trees(&bench);
    EXPECT(written_by(&bench, "APPEND s z") > size && tag_of(&bench, "s") == VALUE_STRING_TREE);
    EXPECT(written_by(&bench, "APPEND s z") < 2 * CHUNK_SIZE);
    EXPECT(written_by(&bench, "SETRANGE s 500000 abc") < 2 * CHUNK_SIZE);
    EXPECT(written_by(&bench, "SETBIT s 100 1") < 2 * CHUNK_SIZE);
    EXPECT(written_by(&bench, "SETBIT sparse 134217727 1") < 2 * CHUNK_SIZE);
    EXPECT(line_says(&bench, RESP2, "GETRANGE s -4 -1", "$4 xyzz"));
    bench_close(&bench);
}

TEST(random_edits_give_the_bytes_of_a_plain_array)
{
    static uint8_t model[MODEL_SIZE_MAX];
    static uint8_t part[3 * CHUNK_SIZE];
    size_t size = 0;
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    struct prng prng;
    prng_init(&prng, 3);
    for (int step = 0; step < 300; step++) {
        if (step % 30 == 0) {
            (void)line_format(&bench, "DEL s");
            memset(model, 0, sizeof model);
            size = 0;
        }
        const size_t part_size = prng_between(&prng, 1, step % 3 == 0 ? sizeof part : 4);
        const size_t near_edge = prng_between(&prng, 1, 12) * CHUNK_SIZE - prng_below(&prng, 4);
        const bool appends = step % 2 == 0 && size + part_size <= sizeof model;
        const size_t offset = appends ? size : near_edge;
        for (size_t i = 0; i < part_size; i++) {
            part[i] = (uint8_t)prng_next(&prng);
        }
        memcpy(model + offset, part, part_size);
        size = offset + part_size > size ? offset + part_size : size;
        const struct request edit = {.op = appends ? OP_APPEND : OP_SETRANGE,
                                     .a = appends ? 0 : (int64_t)offset,
                                     ARGS(T("s"), bytes_of(part, part_size))};
        EXPECT(write_one(&bench, edit).integer == (int64_t)size);
        EXPECT(bytes_equal(line_format(&bench, "GET s").bytes, bytes_of(model, size)));
        const size_t from = prng_below(&prng, size);
        EXPECT(bytes_equal(line_format(&bench, "GETRANGE s %zu %zu", from, from + 4999).bytes,
                           bytes_part(bytes_of(model, size), from, 5000)));
    }
    bench_close(&bench);
}

#define TEXT "12345678901234567"

TEST(every_command_on_strings_sees_the_whole_value)
{
    static const char *const rows[][2] = {
        {"GET s", "$17 " TEXT},
        {"MGET none s", "*2 $-1 $17 " TEXT},
        {"STRLEN s", ":17"},
        {"TYPE s", "+string"},
        {"SCAN 0 TYPE string", "*2 $1 0 *1 $1 s"},
        {"GETEX s PERSIST", "$17 " TEXT},
        {"GETDEL s", "$17 " TEXT},
        {"SET s x GET", "$17 " TEXT},
        {"SET s x IFEQ " TEXT, "+OK"},
        {"SET s x IFEQ 12345678901234568", "$-1"},
        {"DELIFEQ s " TEXT, ":1"},
        {"MSET s x", "+OK"},
        {"INCR s", ":12345678901234568"},
        {"INCRBYFLOAT s 0.5", "$19 " TEXT ".5"},
        {"LCS s s LEN", ":17"},
        {"BITOP NOT s s", ":17"},
        {"LLEN s", WRONG_TYPE},
    };
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    bench.machine.purge_max = 2; /* Short strings go into chunks too. */
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        (void)line_format(&bench, "SET s 1234567890123456 PXAT 4000000000000");
        (void)line_format(&bench, "APPEND s 7");
        EXPECT(tag_of(&bench, "s") == VALUE_STRING_TREE);
        EXPECT(line_says(&bench, RESP2, "PEXPIRETIME s", ":4000000000000"));
        EXPECT(line_says(&bench, RESP2, rows[i][0], rows[i][1]));
        const bool expires = line_format(&bench, "PTTL s").integer > 0;
        EXPECT(bench.machine.meta.expiring_count == (expires ? 1 : 0));
        EXPECT(line_format(&bench, "EXISTS s").integer ==
               (int64_t)bench.machine.meta.layout.key_count);
    }
    (void)read_one(&bench, (struct request){.op = OP_SCAN, .b = 9, .flags = REQUEST_SCAN_VALUES});
    const struct bytes scanned = buf_bytes(&bench.reply);
    EXPECT(memmem(scanned.data, scanned.size, TEXT, strlen(TEXT)) != NULL);
    bench_close(&bench);
}
