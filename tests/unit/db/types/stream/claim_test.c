/* XNACK and XREADGROUP CLAIM: the time index and its limit. */
#include "base/prng.h"
#include "db/types/stream/group.h"
#include "unit/db/rows.h"

#define FIELDS "*2 $1 f $1 v"

static void open_filled(struct bench *bench, int count)
{
    bench_open(bench);
    bench_use_trees(bench);
    bench->follows_version_3 = true;
    bench->follows_version_4 = true;
    bench->machine.purge_max = 2; /* Tiny pages. */
    for (int i = 1; i <= count; i++) {
        (void)line_format(bench, "XADD s %d f v", i);
    }
    (void)line_run(bench, "XGROUP CREATE s g 0");
}

TEST(claim_takes_released_entries_then_the_longest_idle_and_then_new_ones)
{
    static const char *const rows[][2] = {
        {"XCLAIM s g c 0 1 IDLE 50 JUSTID", "*1 $3 1-0"},
        {"XCLAIM s g c 0 2 IDLE 49 JUSTID", "*1 $3 2-0"},
        {"XCLAIM s g c 0 3 IDLE 70 JUSTID", "*1 $3 3-0"},
        {"XNACK s g SILENT IDS 2 5 4", ":2"},
        {"XREADGROUP GROUP g d COUNT 1 CLAIM 50 STREAMS s >",
         "*1 *2 $1 s *1 *4 $3 5-0 " FIELDS " :1700000000000 :0"},
        {"XREADGROUP GROUP g d CLAIM 50 STREAMS s >",
         "*1 *2 $1 s *4 *4 $3 4-0 " FIELDS " :1700000000000 :0 *4 $3 3-0 " FIELDS
         " :70 :1 *4 $3 1-0 " FIELDS " :50 :1 *4 $3 6-0 " FIELDS " :0 :0"},
        {"XREADGROUP GROUP g d CLAIM 50 STREAMS s >", "*-1"},
        {"XPENDING s g 1 2 9", "*2 *4 $3 1-0 $1 d :0 :2 *4 $3 2-0 $1 c :49 :1"},
    };
    struct bench bench;
    open_filled(&bench, 6);
    (void)line_run(&bench, "XREADGROUP GROUP g c COUNT 5 STREAMS s >");
    EXPECT(ROWS_SAY(&bench, RESP2, rows));
    bench_close(&bench);
}

/* Whether the time index of the group has each of its pending entries once, in order. */
static bool index_is_sound(struct bench *bench, const char *name)
{
    struct stream stream;
    struct stream_group group;
    REQUIRE(stream_open(&stream, &bench->machine, T("s"), &bench->reply) &&
            stream_name_set(&group.name, T(name)));
    const struct pending_run all = stream_pending_in(&stream, &group, NULL, STREAM_ALL_IDS);
    const struct pending_run run = stream_pending_until(&stream, &group, INT64_MAX);
    bool is_sound = pending_run_count(&run) ==
                    (stream_has_time_index(&stream, &group) ? pending_run_count(&all) : 0);
    struct stream_pending pending;
    int64_t last_ms = 0;
    for (uint64_t i = 0; stream_pending_at(&stream, &run, i, &pending); i++) {
        is_sound = is_sound && pending.delivered_ms >= last_ms;
        last_ms = pending.delivered_ms;
    }
    return stream_close(&stream) == Q_OK && is_sound;
}

TEST(every_change_of_pending_entries_keeps_the_time_index_complete_and_sorted)
{
    struct bench bench;
    struct prng prng;
    open_filled(&bench, 40);
    prng_init(&prng, 1);
    for (int i = 0; i < 3000; i++) {
        const char group = "gh"[prng_below(&prng, 2)];
        const char consumer = "cd"[prng_below(&prng, 2)];
        const int id = (int)prng_between(&prng, 1, 40);
        bench.ms += prng_below(&prng, 2);
        switch (prng_below(&prng, 9)) {
        case 0: (void)line_format(&bench, "XNACK s %c FAIL IDS 1 %d FORCE", group, id); break;
        case 1: (void)line_format(&bench, "XACK s %c %d", group, id); break;
        case 2: (void)line_format(&bench, "XGROUP DELCONSUMER s %c %c", group, consumer); break;
        case 3:
            (void)line_format(&bench, id > 3 ? "XGROUP CREATE s %c 0" : "XGROUP DESTROY s %c",
                              group);
            break;
        case 4:
            (void)line_format(&bench, "XREADGROUP GROUP %c %c COUNT %d CLAIM %d STREAMS s %s",
                              group, consumer, id, id % 3, id % 5 > 0 ? ">" : "0");
            break;
        default:
            (void)line_format(&bench, "XCLAIM s %c %c 0 %d FORCE IDLE %d", group, consumer, id,
                              i % 7);
        }
        EXPECT(index_is_sound(&bench, "g") && index_is_sound(&bench, "h"));
    }
    bench_close(&bench);
}

TEST(the_work_of_a_claim_does_not_grow_with_fresh_or_deleted_pending_entries)
{
    static const char *const read = "XREADGROUP GROUP g d CLAIM 1000 STREAMS s >";
    struct bench bench;
    open_filled(&bench, 2000);
    (void)line_run(&bench, "XREADGROUP GROUP g c COUNT 1000 STREAMS s >");
    bench.ms += 1000;
    (void)line_run(&bench, "XREADGROUP GROUP g c STREAMS s >");
    EXPECT(line_says(&bench, RESP2, "XTRIM s MAXLEN 1000", ":1000"));
    EXPECT(line_says(&bench, RESP2, read, "*-1"));
    const uint64_t before = bench.machine.work_steps;
    EXPECT(line_says(&bench, RESP2, read, "*-1"));
    EXPECT(bench.machine.work_steps - before < 500);
    EXPECT(line_says(&bench, RESP2, "XACK s g 1 2000", ":2"));
    bench_close(&bench);
}

TEST(a_group_that_is_too_large_to_index_is_refused_until_it_has_shrunk)
{
    const int count_max = 32 * 1024 * 1024 / (28 + STREAM_NAME_MAX);
    char name[STREAM_NAME_MAX + 1] = {0};
    memset(name, 'n', STREAM_NAME_MAX);
    struct bench bench;
    open_filled(&bench, 0);
    bench.machine.purge_max = 1000;
    for (int i = 0; i <= count_max; i++) {
        (void)line_run(&bench, "XADD s * f v");
    }
    static const char *const steps[][3] = {
        {"XGROUP CREATE s ", " 0", NULL},
        {"XREADGROUP GROUP ", " c STREAMS s >", NULL},
        {"XNACK s ", " FAIL IDS 1 1700000000000-0", "TOOBIG"},
        {"XREADGROUP GROUP ", " d CLAIM 9 STREAMS s >", "TOOBIG"},
        {"XACK s ", " 1700000000000-1", NULL},
        {"XNACK s ", " FAIL IDS 1 1700000000000-0", NULL},
    };
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        char text[2 * STREAM_NAME_MAX];
        (void)snprintf(text, sizeof text, "%s%s%s", steps[i][0], name, steps[i][1]);
        (void)line_run(&bench, text);
        const struct bytes reply = buf_bytes(&bench.reply);
        EXPECT(steps[i][2] != NULL ? reply_is_error(reply, steps[i][2])
                                   : reply_error_text(reply).size == 0);
    }
    EXPECT(reply_prints(&bench, RESP2, NULL, ":1"));
    bench_close(&bench);
}

/* Runs a line without STREAM_KNOWS_RELEASED, as old log entries have it. */
static reply_adapter_fn run_as_old_entry(struct bench *bench, const char *text)
{
    struct line line;
    REQUIRE(line_parse(bench, text, &line));
    line.request.b = 0;
    (void)(op_writes(line.request.op) ? write_one : read_one)(bench, line.request);
    return line.adapt;
}

TEST(in_old_entries_a_consumer_without_a_name_is_like_any_other)
{
    static const char *const rows[][2] = {
        {"XCLAIM s g  0 1 FORCE TIME 5 JUSTID", "*1 $3 1-0"},
        {"XPENDING s g - + 1", "*1 *4 $3 1-0 $0  :1699999999995 :1"},
        {"XCLAIM s g c 1700000000000 1", "*0"},
    };
    struct bench bench;
    open_filled(&bench, 1);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        EXPECT(reply_prints(&bench, RESP2, run_as_old_entry(&bench, rows[i][0]), rows[i][1]));
    }
    EXPECT(line_says(&bench, RESP2, rows[1][0], "*1 *4 $3 1-0 $0  :-1 :1"));
    EXPECT(line_says(&bench, RESP2, "XCLAIM s g c 1700000000000 1 JUSTID", "*1 $3 1-0"));
    bench_close(&bench);
}

TEST(in_old_entries_dump_adds_no_consumer_for_released_entries)
{
    struct bench bench;
    open_filled(&bench, 1);
    EXPECT(line_says(&bench, RESP2, "XNACK s g FAIL IDS 1 1 FORCE", ":1"));
    (void)line_run(&bench, "DUMP s");
    const size_t size = buf_size(&bench.reply);
    (void)run_as_old_entry(&bench, "DUMP s");
    EXPECT(buf_size(&bench.reply) < size);
    bench_close(&bench);
}
