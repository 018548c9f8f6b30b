/* store/wal/wal: streams that end, begin again, and make place for others. */
#include "harness/fault_files.h"
#include "harness/wal_seen.h"

/* For logs with more streams than `seen` has room for. */
static void see_few(void *context, const struct wal_entry *entry)
{
    if (entry->stream < 3) {
        see_entry(context, entry);
    }
}

static void see_nothing(void *context, group_id stream)
{
    (void)context;
    (void)stream;
}

TEST(a_forgotten_stream_is_not_there_any_more_and_holds_no_segment)
{
    struct fault_files f;
    fault_files_init(&f);
    struct seen seen;
    struct wal *wal = open_log(&f.files, &seen);
    (void)wal_append_state(wal, 1, bytes_of("one", 3));
    (void)wal_append_state(wal, 2, bytes_of("two", 3));
    for (uint64_t i = 1; i <= 40; i++) {
        (void)append(wal, 1, i, 400);
        (void)append(wal, 2, i, 10);
        wal_release(wal, 2, i);
        commit(wal);
    }
    EXPECT(wal_stats(wal).segments > 2);
    (void)wal_append_forget(wal, 1);
    commit(wal);
    wal_close(wal);
    wal = open_log(&f.files, &seen);
    EXPECT(seen.forgets == 1 && seen.entries[1] == 0 && seen.state[1][0] == '\0');
    EXPECT(strcmp(seen.state[2], "two") == 0);
    for (uint64_t i = 41; i <= 80; i++) {
        (void)append(wal, 2, i, 400);
        wal_release(wal, 2, i);
        commit(wal);
    }
    EXPECT(wal_stats(wal).segments <= 2);
    wal_close(wal);
    wal = open_log(&f.files, &seen);
    EXPECT(seen.forgets == 0 && seen.entries[1] == 0 && seen.state[1][0] == '\0');
    EXPECT(strcmp(seen.state[2], "two") == 0);
    wal_close(wal);
    fault_files_deinit(&f);
}

TEST(a_stream_may_begin_again_after_it_was_forgotten)
{
    struct fault_files f;
    fault_files_init(&f);
    struct seen seen;
    struct wal *wal = open_log(&f.files, &seen);
    (void)append(wal, 1, 7, 10);
    (void)wal_append_forget(wal, 1);
    (void)wal_append_state(wal, 1, bytes_of("new", 3));
    (void)append(wal, 1, 3, 10);
    commit(wal);
    wal_close(wal);
    wal = open_log(&f.files, &seen);
    EXPECT(seen.entries[1] == 1 && seen.last[1] == 3);
    EXPECT(strcmp(seen.state[1], "new") == 0);
    wal_close(wal);
    fault_files_deinit(&f);
}

TEST(a_forgotten_stream_makes_place_for_another_one_when_all_are_taken)
{
    struct fault_files f;
    fault_files_init(&f);
    struct seen seen;
    struct wal *wal = open_log(&f.files, &seen);
    for (group_id i = 1; i <= WAL_STREAMS_MAX; i++) {
        (void)append(wal, i == 1 ? 1 : i + 2, 1, 10);
    }
    commit(wal);
    (void)wal_append_forget(wal, 100);
    commit(wal);
    (void)append(wal, 2, 5, 10);
    (void)append(wal, 2, 6, 10);
    commit(wal);
    wal_close(wal);
    struct wal_visitor deaf = {.context = &seen,
                               .entry = see_few,
                               .state = see_state,
                               .reset = see_reset,
                               .forget = see_nothing};
    seen = (struct seen){.states = 0};
    char error[200];
    REQUIRE(wal_open(&f.files, &options, &deaf, &wal, error, sizeof error) == Q_OK);
    EXPECT(seen.entries[2] == 2 && seen.entries[1] == 1);
    wal_close(wal);
    fault_files_deinit(&f);
}
