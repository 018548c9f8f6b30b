/* Streams and consumer groups. The differential test compares their replies with Redis's at large;
 * here are time, limits, trees of several levels, and dump and restore. */
#include "base/prng.h"
#include "db/types/stream/group.h"
#include "db/types/stream/wait.h"
#include "harness/seeds.h"
#include "unit/db/rows.h"

#define ENTRY(id, value) "*2 $3 " id " *2 $1 f $1 " value

static void open_streams(struct bench *bench)
{
    bench_open(bench);
    bench_use_trees(bench);
}

static bool is_too_big(const struct bench *bench)
{
    return reply_is_error(buf_bytes(&bench->reply), "TOOBIG");
}

/* So many ids from first-0 on, in one command. */
static void add_many(struct bench *bench, const char *key, size_t first, size_t count)
{
    static const char fields[] = "\1\0\0\0f\1\0\0\0v";
    const size_t name_size = 1 + STREAM_ID_SIZE;
    uint8_t *names = heap_alloc(count * name_size);
    struct bytes *args = heap_alloc((1 + 2 * count) * sizeof *args);
    args[0] = T(key);
    for (size_t i = 0; i < count; i++) {
        struct writer w = writer_of(names + i * name_size + 1, STREAM_ID_SIZE);
        stream_id_write(&w, stream_id_of(first + i, 0));
        args[1 + 2 * i] = bytes_of(names + i * name_size, name_size);
        args[2 + 2 * i] = bytes_of(fields, sizeof fields - 1);
    }
    const struct request request = {
        .op = command_rows[CMD_Q_XRESTORE].op, .args = args, .arg_count = 1 + 2 * count};
    REQUIRE(is_text(write_one(bench, request), "OK"));
    heap_free(args);
    heap_free(names);
}

/* Ids 1-0 to count-0. */
static void fill(struct bench *bench, const char *key, size_t count)
{
    for (size_t done = 0; done < count; done += 10000) {
        add_many(bench, key, done + 1, count - done < 10000 ? count - done : 10000);
    }
    REQUIRE(is_text(line_format(bench, "XSETID %s %zu ENTRIESADDED %zu", key, count, count), "OK"));
}

TEST(ids_follow_shard_time_and_never_go_back)
{
    static const char *const rows[][2] = {
        {"XADD s * f v", "$15 1700000000000-0"},
        {"XADD s * f v", "$15 1700000000000-1"},
        {"XADD s 1700000000005-* f v", "$15 1700000000005-0"},
        {"XTRIM s MAXLEN 0", ":3"},
        {"TYPE s", "+stream"},
        {"XADD s * f v", "$15 1700000000005-1"},
        {"XADD s 1700000000005-1 f v",
         "-ERR The ID specified in XADD is equal or smaller than the target stream top item"},
        {"XADD none NOMKSTREAM * f v", "$-1"},
        {"EXISTS none", ":0"},
        {"GET s", WRONG_TYPE},
        {"PEXPIREAT s 1700000000009", ":1"},
        {"XADD s * f v", "$15 1700000000005-2"},
    };
    struct bench bench;
    open_streams(&bench);
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    bench.ms += 9;
    EXPECT(line_says(&bench, RESP2, "XADD s * f v", "$15 1700000000009-0"));
    EXPECT(line_says(&bench, RESP2, "XLEN s", ":1"));
    bench_close(&bench);
}

TEST(pending_entries_age_and_are_claimed)
{
    static const char *const before[][2] = {
        {"XGROUP CREATE s g $ MKSTREAM", "+OK"},
        {"XADD s 1 f a", "$3 1-0"},
        {"XADD s 2 f b", "$3 2-0"},
        {"XADD s 3 f c", "$3 3-0"},
        {"XREADGROUP GROUP g ann STREAMS s none > >",
         "-NOGROUP No such key 'none' or consumer group 'g' in XREADGROUP with GROUP option"},
        {"XREADGROUP GROUP g ann COUNT 2 STREAMS s >",
         "%1 $1 s *2 " ENTRY("1-0", "a") " " ENTRY("2-0", "b")},
        {"XCLAIM s g bob 1 1", "*0"},
    };
    static const char *const after[][2] = {
        {"XREADGROUP GROUP g bob STREAMS s >", "%1 $1 s *1 " ENTRY("3-0", "c")},
        {"XREADGROUP GROUP g bob STREAMS s >", "_"},
        {"XPENDING s g IDLE 500 (1 + 9", "*1 *4 $3 2-0 $3 ann :500 :1"},
        {"XINFO CONSUMERS s g", "*2 %3 $4 name $3 ann $7 pending :2 $4 idle :500 "
                                "%3 $4 name $3 bob $7 pending :1 $4 idle :0"},
        {"XCLAIM s g bob 501 1", "*0"},
        {"XDEL s 1", ":1"},
        {"XREADGROUP GROUP g ann COUNT 1 STREAMS s 0", "%1 $1 s *1 *2 $3 1-0 _"},
        {"XAUTOCLAIM s g bob 500 -", "*3 $3 0-0 *1 " ENTRY("2-0", "b") " *1 $3 1-0"},
        {"XCLAIM s g bob 0 3 IDLE 70 JUSTID", "*1 $3 3-0"},
        {"XPENDING s g - + 9 bob", "*2 *4 $3 2-0 $3 bob :0 :2 *4 $3 3-0 $3 bob :70 :1"},
        {"XACK s g 2 2 7", ":1"},
        {"XPENDING s g", "*4 :1 $3 3-0 $3 3-0 *1 *2 $3 bob $1 1"},
        {"XGROUP DESTROY s g", ":1"},
        {"XGROUP CREATE s g 0", "+OK"},
        {"XPENDING s g", "*4 :0 _ _ _"},
        {"XINFO CONSUMERS s g", "*0"},
    };
    struct bench bench;
    open_streams(&bench);
    EXPECT(ROWS_SAY(&bench, RESP3, before));
    bench.ms += 500;
    EXPECT(ROWS_SAY(&bench, RESP3, after));
    bench_close(&bench);
}

TEST(approximate_trimming_removes_whole_blocks)
{
    static const char *const rows[][2] = {
        {"XTRIM s MAXLEN ~ 10", ":10000"},
        {"XTRIM s MAXLEN ~ 10 LIMIT 199", ":100"},
        {"XTRIM s MINID 10146", ":45"},
        {"XTRIM s MAXLEN ~ 300", ":155"},
        {"XTRIM s MINID ~ 10400", ":0"},
        {"XRANGE s - + COUNT 1", "*1 *2 $7 10301-0 *2 $1 f $1 v"},
        {"XTRIM s MAXLEN ~ 0 LIMIT 0", ":350"},
    };
    struct bench bench;
    open_streams(&bench);
    fill(&bench, "s", 10650);
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    bench_close(&bench);
}

TEST(a_waiter_learns_what_there_is_to_read)
{
    struct bench bench;
    open_streams(&bench);
    struct machine *machine = &bench.machine;
    fill(&bench, "s", 5);
    (void)line_format(&bench, "XDEL s 5");
    (void)line_format(&bench, "XGROUP CREATE s g 1");
    (void)line_format(&bench, "SET text x");
    struct buf id = {0};
    EXPECT(stream_print_last_id(machine, T("s"), &id) == Q_OK);
    EXPECT(stream_print_last_id(machine, T("text"), &id) == Q_OK);
    EXPECT(bytes_equal(buf_bytes(&id), T("5-00-0")));
    buf_deinit(&id);
    int64_t n = 0;
    const struct bytes consumer = T("c");
    EXPECT(stream_has_entry_after(machine, T("s"), T("3"), &n) == Q_OK && n == 1);
    EXPECT(stream_has_entry_after(machine, T("s"), T("4-0"), &n) == Q_OK && n == 0);
    EXPECT(stream_has_entry_after(machine, T("text"), T("0"), &n) == Q_OK && n == -1);
    EXPECT(stream_count_undelivered(machine, T("s"), T("g"), NULL, &n) == Q_OK && n == 3);
    EXPECT(stream_count_undelivered(machine, T("s"), T("g"), &consumer, &n) == Q_OK && n == -1);
    EXPECT(stream_count_undelivered(machine, T("s"), T("h"), NULL, &n) == Q_OK && n == -1);
    bench_close(&bench);
}

static int64_t pending_count(struct bench *bench, const char *key)
{
    (void)line_format(bench, "XPENDING %s g", key);
    struct reader r = reader_of(buf_bytes(&bench->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item) && reply_read(&r, &item));
    return item.integer;
}

TEST(one_command_delivers_and_lists_a_bounded_number_of_entries)
{
    struct bench bench;
    open_streams(&bench);
    fill(&bench, "s", STREAM_BATCH_MAX + 1);
    (void)line_format(&bench, "XGROUP CREATE s g 0");
    (void)line_format(&bench, "XREADGROUP GROUP g a STREAMS s >");
    EXPECT(pending_count(&bench, "s") == STREAM_BATCH_MAX);
    (void)line_format(&bench, "XREADGROUP GROUP g b STREAMS s >");
    EXPECT(line_format(&bench, "XGROUP DELCONSUMER s g a").integer == STREAM_BATCH_MAX);
    EXPECT(pending_count(&bench, "s") == 1);
    /* FULL lists each pending entry twice. */
    for (int i = 0; i < 5; i++) {
        EXPECT(line_format(&bench, "XINFO STREAM s FULL COUNT 0").kind == REPLY_MAP);
        (void)line_format(&bench, "XGROUP CREATE s g%d 0", i);
        (void)line_format(&bench, "XREADGROUP GROUP g%d a STREAMS s >", i);
    }
    (void)line_format(&bench, "XINFO STREAM s FULL COUNT 0");
    EXPECT(is_too_big(&bench));
    EXPECT(line_format(&bench, "XGROUP CREATE s %0*d 0", STREAM_NAME_MAX, 0).kind == REPLY_STATUS);
    (void)line_format(&bench, "XGROUP CREATE s %0*d 0", STREAM_NAME_MAX + 1, 0);
    EXPECT(is_too_big(&bench));
    bench_close(&bench);
}

TEST(walks_over_pending_entries_are_bounded)
{
    const size_t count = seeds_count(STREAM_ITEMS_MAX + 2, STREAM_SCAN_MAX + 1);
    struct bench bench;
    open_streams(&bench);
    fill(&bench, "s", count);
    (void)line_format(&bench, "XGROUP CREATE s g 0");
    for (size_t done = 0; done < count; done += STREAM_BATCH_MAX) {
        (void)line_format(&bench, "XREADGROUP GROUP g a STREAMS s >");
    }
    EXPECT(line_says(&bench, RESP2, "XPENDING s g IDLE 1 (1 + 1", "*0"));
    (void)line_format(&bench, "XPENDING s g IDLE 1 - + 1");
    EXPECT(is_too_big(&bench) == (count > STREAM_SCAN_MAX));
    (void)line_format(&bench, "XCLAIM s g b 0 1");
    (void)line_format(&bench, "XGROUP DELCONSUMER s g a");
    EXPECT(is_too_big(&bench) && pending_count(&bench, "s") == (int64_t)count);
    EXPECT(line_format(&bench, "XGROUP DELCONSUMER s g b").integer == 1);
    const uint64_t rows_read = bench.machine.rows_read;
    EXPECT(line_format(&bench, "XGROUP DELCONSUMER s g a").integer == (int64_t)count - 1);
    EXPECT(line_format(&bench, "XTRIM s MAXLEN 1").integer == (int64_t)count - 1);
    EXPECT(bench.machine.rows_read - rows_read < 200 && pending_count(&bench, "s") == 0);
    bench_close(&bench);
}

TEST(large_entries_shorten_a_delivery_and_refuse_a_claim)
{
    struct bench bench;
    open_streams(&bench);
    uint8_t *large = heap_alloc(STREAM_ENTRY_SIZE_MAX);
    struct bytes args[] = {T("s"), T("1-*"), T(""), bytes_of(large, STREAM_ENTRY_SIZE_MAX - 7)};
    const struct request add = {.op = command_rows[CMD_XADD].op, .args = args, .arg_count = 4};
    (void)write_one(&bench, add);
    EXPECT(is_too_big(&bench));
    args[3].size--;
    EXPECT(is_text(write_one(&bench, add), "1-0"));
    heap_free(large);
    (void)line_format(&bench, "XADD s 2 f v");
    (void)line_format(&bench, "XGROUP CREATE s g 0");
    (void)line_format(&bench, "XREADGROUP GROUP g a STREAMS s >");
    EXPECT(pending_count(&bench, "s") == 1);
    (void)line_format(&bench, "XCLAIM s g b 0 1 1");
    EXPECT(is_too_big(&bench));
    EXPECT(line_says(&bench, RESP2, "XPENDING s g - + 9", "*1 *4 $3 1-0 $1 a :0 :1"));
    bench_close(&bench);
}

static void change_at_random(struct bench *bench, struct prng *prng, int *last_id)
{
    const int group = (int)prng_below(prng, 3);
    const int consumer = (int)prng_below(prng, 3);
    const int id = (int)prng_below(prng, (uint64_t)*last_id + 1);
    bench->ms++;
    switch (prng_below(prng, 9)) {
    case 0: (void)line_format(bench, "XGROUP CREATE s g%d %d MKSTREAM", group, id); break;
    case 1:
        (void)line_format(bench, "XREADGROUP GROUP g%d c%d STREAMS s >", group, consumer);
        break;
    case 2: (void)line_format(bench, "XCLAIM s g%d c%d 0 %d FORCE", group, consumer, id); break;
    case 3: (void)line_format(bench, "XACK s g%d %d", group, id); break;
    case 4: (void)line_format(bench, "XDEL s %d", id); break;
    default: (void)line_format(bench, "XADD s MAXLEN 90 %d f %d", ++*last_id, id); break;
    }
}

/* Each pair as two sized strings. */
static void dump(struct bench *bench, const char *key, struct buf *out)
{
    struct collection collection;
    struct buf scratch = {0};
    REQUIRE(collection_open(&collection, &bench->machine, T(key), VALUE_STREAM_TREE, out));
    for (uint64_t i = 0; i < 2 * type_stream.dump_count(&collection); i++) {
        buf_clear(&scratch);
        const struct bytes value = type_stream.dump_at(&collection, i / 2, i % 2, &scratch);
        buf_append_uint(out, value.size, 4);
        buf_append(out, value);
    }
    buf_deinit(&scratch);
    REQUIRE(collection_close(&collection) == Q_OK);
}

static struct reply_item restore(struct bench *bench, const char *key, const struct bytes pair[2])
{
    const struct request request = {.op = command_rows[CMD_Q_XRESTORE].op,
                                    ARGS(T(key), pair[0], pair[1])};
    return write_one(bench, request);
}

#define PAIRS_MAX 1024

TEST(a_dump_restores_the_same_stream_in_any_order_and_damage_is_harmless)
{
    static struct bytes pairs[PAIRS_MAX][2];
    struct bench bench;
    open_streams(&bench);
    bench.machine.purge_max = 2; /* Small pages. */
    struct prng prng;
    prng_init(&prng, 7);
    for (int step = 0, last_id = 0; step < 400; step++) {
        change_at_random(&bench, &prng, &last_id);
    }
    struct buf dumped = {0};
    dump(&bench, "s", &dumped);
    size_t count = 0;
    for (struct reader r = reader_of(buf_bytes(&dumped)); reader_left(&r) > 0; count++) {
        REQUIRE(count < PAIRS_MAX);
        pairs[count][0] = read_sized(&r);
        pairs[count][1] = read_sized(&r);
    }
    EXPECT(count > 200);
    for (size_t i = count; i-- > 0;) {
        EXPECT(is_text(restore(&bench, "t", pairs[i]), "OK"));
        EXPECT(is_text(restore(&bench, "t", pairs[prng_below(&prng, count)]), "OK"));
    }
    (void)line_format(&bench, "XINFO STREAM s FULL COUNT 0");
    struct buf wanted = buf_take_spare(&bench.reply);
    (void)line_format(&bench, "XINFO STREAM t FULL COUNT 0");
    EXPECT(bytes_equal(buf_bytes(&wanted), buf_bytes(&bench.reply)));
    for (size_t i = 0; i < count; i++) {
        struct bytes *part = &pairs[i][prng_below(&prng, 2)];
        if (part->size > 0) {
            dumped.data[(size_t)(part->data - dumped.data) + prng_below(&prng, part->size)] ^= 0x81;
            part->size -= prng_below(&prng, 2);
        }
        const struct reply_item item = restore(&bench, "t", pairs[i]);
        EXPECT(is_text(item, "OK") || is_text(item, "ERR pair 1 is not part of a dumped stream"));
    }
    EXPECT(line_format(&bench, "XINFO STREAM t FULL COUNT 0").kind == REPLY_MAP);
    EXPECT(line_format(&bench, "XAUTOCLAIM t g0 c 0 - COUNT 1000").kind == REPLY_ARRAY);
    buf_deinit(&wanted);
    buf_deinit(&dumped);
    bench_close(&bench);
}
