/* What the values of a raft shard rest on elsewhere: kept as long as they are. */
#include "db/machine/machine_private.h"
#include "unit/db/bench.h"

static void set_with(struct bench *bench, group_id shard, struct dot dot)
{
    struct token token = {0};
    uint8_t encoded[TOKEN_SIZE_MAX];
    struct writer w = writer_of(encoded, sizeof encoded);
    token_need(&token, shard, dot);
    token_encode(&token, &w);
    const struct request request = {
        .op = OP_SET, .token = bytes_of(encoded, writer_size(&w)), ARGS(T("k"), T("v"))};
    REQUIRE(is_text(apply(bench, &request), "OK"));
}

TEST(what_writers_had_seen_is_there_after_a_restart)
{
    struct bench b;
    bench_open(&b);
    set_with(&b, 7, (struct dot){20, 3});
    set_with(&b, 8, (struct dot){30, ORIGIN_RAFT});
    REQUIRE(machine_commit(&b.machine) == Q_OK);
    machine_deinit(&b.machine);
    REQUIRE(machine_init(&b.machine, b.engine, 1) == Q_OK);
    EXPECT(b.machine.dependencies != NULL && b.machine.dependencies->exact_count == 2);
    EXPECT(token_has(b.machine.dependencies, 7, (struct dot){20, 3}));
    EXPECT(token_raft_time(b.machine.dependencies, 8) == 30);
    bench_close(&b);
}

TEST(writers_that_have_seen_nothing_elsewhere_leave_no_row)
{
    struct bench b;
    bench_open(&b);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("v"))});
    struct storage_key key;
    struct engine_value value;
    storage_key_dependencies(&key, 1);
    EXPECT(b.machine.dependencies == NULL);
    EXPECT(engine_get(b.engine, storage_key_bytes(&key), &value) == Q_ENOTFOUND);
    bench_close(&b);
}
