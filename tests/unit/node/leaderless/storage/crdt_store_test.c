/* Values that merge, on nodes with logs and engines. Which cells stay is tested in core/leaderless.
 */
#include "harness/loose_world.h"

static int64_t run_integer(node_id at, enum op op, enum level level, const char *member)
{
    const struct reply_item *item = loose_run(at, op, level, "set", member);
    REQUIRE(item->kind == REPLY_INTEGER);
    return item->integer;
}

TEST(each_side_of_a_partition_adds_to_a_set_and_afterwards_it_has_all)
{
    loose_open(3, 3, 1);
    EXPECT(run_integer(1, OP_SADD, LEVEL_ALL, "both") == 1);
    loose_cut_off(1, true);
    EXPECT(run_integer(1, OP_SADD, LEVEL_ONE, "left") == 1);
    EXPECT(run_integer(2, OP_SADD, LEVEL_QUORUM, "right") == 1);
    EXPECT(run_integer(2, OP_SREM, LEVEL_QUORUM, "both") == 1);
    EXPECT(run_integer(2, OP_SREM, LEVEL_QUORUM, "left") == 0); /* Nobody here knows of it. */
    loose_cut_off(1, false);
    loose_settle();
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(run_integer(at, OP_SCARD, LEVEL_ALL, NULL) == 2);
        EXPECT(run_integer(at, OP_SISMEMBER, LEVEL_ONE, "left") == 1);
        EXPECT(run_integer(at, OP_SISMEMBER, LEVEL_ONE, "both") == 0);
    }
    EXPECT(loose_is_refused(loose_run(1, OP_GET, LEVEL_ONE, "set", NULL), "WRONGTYPE"));
    loose_close();
}

static void set_field(node_id at, const char *field, const char *value)
{
    const struct bytes args[] = {bytes_of_text("set"), bytes_of_text(field), bytes_of_text(value)};
    const struct request request = {
        .op = OP_HSET, .level = LEVEL_ONE, .keyspace = loose, .args = args, .arg_count = 3};
    answer_ask(&world, at, &answer, request, 1000);
    root_run_for(&world, 200);
    REQUIRE(answer.count == 1 && answer.item.kind == REPLY_INTEGER);
}

TEST(of_each_field_the_later_write_stays_also_when_it_deletes_what_it_has_not_seen)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "the clocks are set");
    loose_cut_off(1, true);
    set_field(1, "left", "1");
    set_field(1, "deleted", "1");
    set_field(2, "both", "1");
    set_field(1, "both", "later");
    EXPECT(run_integer(2, OP_HDEL, LEVEL_ONE, "deleted") == 0);
    loose_cut_off(1, false);
    loose_settle();
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(run_integer(at, OP_HLEN, LEVEL_ONE, NULL) == 2);
        EXPECT(run_integer(at, OP_HSTRLEN, LEVEL_ONE, "both") == 5);
        EXPECT(run_integer(at, OP_HEXISTS, LEVEL_ONE, "deleted") == 0);
    }
    loose_close();
}

TEST(a_hash_hides_a_set_that_was_made_beside_it_and_del_takes_both)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "the clocks are set");
    loose_cut_off(1, true);
    set_field(1, "field", "1");
    EXPECT(run_integer(2, OP_SADD, LEVEL_ONE, "member") == 1);
    loose_cut_off(1, false);
    loose_settle();
    EXPECT(run_integer(2, OP_HLEN, LEVEL_ONE, NULL) == 1);
    EXPECT(loose_is_refused(loose_run(2, OP_SCARD, LEVEL_ONE, "set", NULL), "WRONGTYPE"));
    EXPECT(run_integer(2, OP_DEL, LEVEL_ONE, NULL) == 1);
    EXPECT(run_integer(2, OP_EXISTS, LEVEL_ONE, NULL) == 0);
    loose_close();
}

/* The log has the deletion, and then an older write that came late. Read again, with a stable time
 * that is above both, it brought the older one back. */
TEST(what_was_deleted_is_not_brought_back_by_reading_the_log_again)
{
    loose_open(3, 3, 1);
    EXPECT(run_integer(1, OP_SADD, LEVEL_ALL, "m") == 1); /* Of another key. */
    loose_set(1, LEVEL_ALL, "k", "first");
    loose_cut_off(2, true);
    loose_set(2, LEVEL_ONE, "k", "older");
    root_run_for(&world, 100);
    EXPECT(loose_run(3, OP_DEL, LEVEL_ONE, "k", NULL)->integer == 1);
    loose_cut_off(2, false);
    loose_settle();
    root_run_for(&world, 3000);
    world_crash(&world, 3, 0);
    root_run_for(&world, 1000);
    root_start(&world, 3);
    loose_settle();
    EXPECT(loose_holds(3, LEVEL_ONE, "k", NULL));
    loose_close();
}

/* The same for a field. A SET of a key without parts is stored unmerged, so only this case replays
 * a merge. */
TEST(a_deleted_field_is_not_brought_back_by_reading_the_log_again)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "the clocks are set");
    set_field(1, "kept", "1");
    set_field(1, "deleted", "first");
    loose_cut_off(2, true);
    set_field(2, "deleted", "older");
    EXPECT(run_integer(3, OP_HDEL, LEVEL_ONE, "deleted") == 1);
    loose_cut_off(2, false);
    loose_settle();
    root_run_for(&world, 3000);
    loose_set(3, LEVEL_ALL, "k", "the stable time is logged with the clock's next reservation");
    world_crash(&world, 3, 0);
    root_run_for(&world, 1000);
    root_start(&world, 3);
    loose_settle();
    EXPECT(run_integer(3, OP_HEXISTS, LEVEL_ONE, "deleted") == 0);
    EXPECT(run_integer(3, OP_HLEN, LEVEL_ONE, NULL) == 1);
    loose_close();
}
