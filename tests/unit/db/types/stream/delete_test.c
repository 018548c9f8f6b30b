/* XDELEX, XACKDEL, and trimming with KEEPREF, DELREF and ACKED. */
#include "db/types/stream/delete.h"
#include "unit/db/rows.h"

/* Entries 1 to 9. Group g has read 7 and has 2, 3 and 6 pending; h has read 8 and has 3 and 4. */
static void open_filled(struct bench *bench)
{
    bench_open(bench);
    bench_use_trees(bench);
    bench->machine.purge_max = 2; /* Tiny pages. */
    for (int i = 1; i <= 9; i++) {
        (void)line_format(bench, "XADD s %d f v", i);
    }
    (void)line_run(bench, "XGROUP CREATE s g 7");
    (void)line_run(bench, "XGROUP CREATE s h 8");
    (void)line_run(bench, "XCLAIM s g c 0 2 3 6 FORCE");
    (void)line_run(bench, "XCLAIM s h c 0 3 4 FORCE");
}

/* Whether the entries, and the pending ids of g and of h, are the digits of "entries/g/h". */
static bool state_is(struct bench *bench, const char *wanted)
{
    struct buf state = {0};
    for (const char *group = "-gh"; *group != '\0'; group++) {
        buf_append_text(&state, *group == '-' ? "" : "/");
        for (int i = 1; i <= 9; i++) {
            (void)(*group == '-' ? line_format(bench, "XRANGE s %d %d", i, i)
                                 : line_format(bench, "XPENDING s %c %d %d 1 c", *group, i, i));
            const struct bytes reply = buf_bytes(&bench->reply);
            if (memmem(reply.data, reply.size, "-0", 2) != NULL) {
                buf_append_format(&state, "%d", i);
            }
        }
    }
    const bool is_same = bytes_equal(buf_bytes(&state), T(wanted));
    buf_deinit(&state);
    return is_same;
}

TEST(each_policy_leaves_the_right_entries_and_references)
{
    static const char *const rows[][3] = {
        {"XDELEX s IDS 3 3 3 10", "*3 :1 :-1 :-1", "12456789/236/34"},
        {"XDELEX s IDS 1 3 DELREF", "*1 :1", "12456789/26/4"},
        {"XDELEX s ACKED IDS 4 1 4 7 8", "*4 :1 :2 :1 :2", "2345689/236/34"},
        {"XACKDEL s g KEEPREF IDS 2 3 4", "*2 :1 :-1", "12456789/26/34"},
        {"XACKDEL s g DELREF IDS 1 3", "*1 :1", "12456789/26/4"},
        {"XACKDEL s g ACKED IDS 2 2 3", "*2 :1 :2", "13456789/6/34"},
        {"XACKDEL s none IDS 1 3", "*1 :-1", "123456789/236/34"},
        {"XTRIM s MAXLEN 6 KEEPREF", ":3", "456789/236/34"},
        {"XTRIM s DELREF MAXLEN ~ 6", ":3", "456789/6/4"},
        {"XTRIM s MAXLEN 7 ACKED", ":2", "2346789/236/34"},
        {"XTRIM s MAXLEN 0 ACKED", ":3", "234689/236/34"},
        {"XTRIM s MAXLEN ~ 0 LIMIT 1 ACKED", ":1", "23456789/236/34"},
        {"XTRIM s MINID 7 ACKED", ":2", "2346789/236/34"},
        {"XADD s ACKED NOMKSTREAM MAXLEN 1 10 f v", "$4 10-0", "234689/236/34"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct bench bench;
        open_filled(&bench);
        EXPECT(line_says(&bench, RESP2, rows[i][0], rows[i][1]));
        EXPECT(state_is(&bench, rows[i][2]));
        bench_close(&bench);
    }
}

TEST(bad_arguments_and_options_before_version_5_never_become_a_request)
{
    static const char *const rows[][2] = {
        {"XDELEX s IDS 0 1", "-ERR Number of IDs must be a positive integer"},
        {"XDELEX s IDS 2 1", "-ERR The `numids` parameter must match the number of arguments"},
        {"XDELEX s IDS 1 1 IDS", "-ERR syntax error"},
        {"XACKDEL s g ACKED DELREF IDS 1 1", "-ERR syntax error"},
        {"XACKDEL s g IDS 2 2 x", "-ERR Invalid stream ID specified as stream command argument"},
    };
    struct bench bench;
    open_filled(&bench);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        EXPECT(line_is_refused(&bench, rows[i][0], rows[i][1]));
    }
    EXPECT(line_says(&bench, RESP2, "XADD s 10 ACKED DELREF", "$4 10-0"));
    bench_close(&bench);
}

TEST(a_trim_finds_one_acknowledged_entry_anywhere_among_many_pending_ones)
{
    enum { COUNT = 300 };
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    for (int i = 1; i <= COUNT; i++) {
        (void)line_format(&bench, "XADD s %d f v", i);
    }
    (void)line_run(&bench, "XGROUP CREATE s g 0");
    (void)line_run(&bench, "XREADGROUP GROUP g c STREAMS s >");
    for (int i = 1; i <= COUNT; i++) {
        const int id = i * 7 % COUNT + 1;
        if (i == COUNT / 2) { /* It stays pending, so the ranks behind it differ by one. */
            (void)line_format(&bench, "XDEL s %d", id);
            continue;
        }
        (void)line_format(&bench, "XACK s g %d", id);
        EXPECT(line_says(&bench, RESP2, "XTRIM s MAXLEN 0 ACKED", ":1"));
    }
    EXPECT(line_says(&bench, RESP2, "XLEN s", ":0"));
    bench_close(&bench);
}

TEST(a_trim_that_runs_out_of_work_changes_nothing)
{
    struct bench bench;
    struct stream stream;
    open_filled(&bench);
    struct work work = {&bench.machine, work_steps_max(&bench.machine) - (uint64_t)6 * WORK_ROW};
    REQUIRE(stream_open(&stream, &bench.machine, T("s"), &bench.reply));
    stream_unreference_oldest(&stream, 9, &work);
    EXPECT(stream.is_changed && !stream_work_fits(&stream, &work, 0, &bench.reply));
    EXPECT(stream_close(&stream) == Q_OK && reply_is_error(buf_bytes(&bench.reply), "TOOBIG"));
    EXPECT(state_is(&bench, "123456789/236/34"));
    bench_close(&bench);
}
