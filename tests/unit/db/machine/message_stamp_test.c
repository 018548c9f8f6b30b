/* The stored stamp of a shard's last message record. */
#include "db/command.h"
#include "unit/db/bench.h"

static hlc_time bound_after_restart(struct bench *bench)
{
    const hlc_time before = message_stamp_bound(&bench->machine);
    machine_deinit(&bench->machine);
    REQUIRE(machine_init(&bench->machine, bench->engine, 1) == Q_OK);
    REQUIRE(message_stamp_bound(&bench->machine) == before);
    return before;
}

/* Each returns the stamp of its entry. */
static hlc_time set(struct bench *bench, uint32_t flags)
{
    (void)write_one(bench, (struct request){.op = OP_SET, .flags = flags, ARGS(T("k"), T("v"))});
    return bench->machine.meta.shard_time;
}

static hlc_time commit_after(struct bench *bench, int64_t decision_stamp, uint32_t flags)
{
    (void)write_one(
        bench,
        (struct request){
            .op = OP_COMMIT, .flags = flags, .a = decision_stamp, .b = 2, ARGS(T(""), T(""))});
    return bench->machine.meta.shard_time;
}

TEST(only_an_entry_with_a_record_moves_the_stamp)
{
    struct bench bench;
    bench_open(&bench);
    (void)write_one(&bench, (struct request){.op = OP_TICK});
    EXPECT(bound_after_restart(&bench) == 0);
    (void)set(&bench, REQUEST_USE_TREES | REQUEST_STAMP_MESSAGES);
    (void)commit_after(&bench, 0, 0);
    EXPECT(bound_after_restart(&bench) == 0);
    const hlc_time stamp = commit_after(&bench, 7, 0);
    (void)set(&bench, REQUEST_STAMP_MESSAGES);
    (void)write_one(&bench, (struct request){.op = command_rows[CMD_FLUSHDB].op});
    EXPECT(bound_after_restart(&bench) == stamp);
    bench_close(&bench);
}

TEST(the_first_flagged_entry_may_have_a_record_itself)
{
    struct bench bench;
    bench_open(&bench);
    const hlc_time stamp = commit_after(&bench, 7, REQUEST_USE_TREES | REQUEST_STAMP_MESSAGES);
    (void)set(&bench, 0);
    EXPECT(bound_after_restart(&bench) == stamp);
    bench_close(&bench);
}

TEST(released_entries_store_no_stamp_and_count_as_having_published)
{
    struct bench bench;
    bench_open(&bench);
    (void)commit_after(&bench, 7, REQUEST_USE_TREES);
    const hlc_time stamp = set(&bench, 0);
    EXPECT(bound_after_restart(&bench) == stamp && !bench.machine.message_stamp.is_stored);
    (void)set(&bench, REQUEST_STAMP_MESSAGES);
    EXPECT(bound_after_restart(&bench) == stamp);
    bench_close(&bench);
}
