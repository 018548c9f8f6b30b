/* KEYS and DBSIZE among writers, locks and reshards. */
#include "unit/node/router/two_databases.h"

static struct world world;

static void ask_census(node_id id, struct answer *answer, bool lists)
{
    *answer = (struct answer){.request.lists_all = lists};
    ask_in(&world, id, answer, (struct request){.op = lists ? OP_SCAN : OP_DBSIZE, .b = 1},
           lists ? "*" : "");
}

/* Returns the number of keys in an answer, and frees it. */
static int64_t take_count(struct answer *answer)
{
    REQUIRE(answer->count == 1);
    REQUIRE(answer->item.kind != REPLY_ERROR || answer_starts(answer, "no error"));
    struct reader r = reader_of(buf_bytes(&answer->reply));
    struct reply_item item = {0};
    for (int i = 0; i < (answer->item.kind == REPLY_ARRAY ? 3 : 1); i++) {
        REQUIRE(reply_read(&r, &item));
    }
    answer_deinit(answer);
    return item.integer;
}

static raft_index sum_of_logs(void)
{
    raft_index sum = 0;
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + 4; group++) {
        sum += node_raft(world.places[1].node->groups, group)->log.last_index;
    }
    return sum;
}

TEST(a_key_that_is_renamed_all_the_time_is_found_once_by_a_node_without_all_shards)
{
    open_databases(&world, 5, 4);
    (void)run_in(&world, 0, OP_SET, "k0 1");
    world.delay_max_ms = 8;
    struct renamer renamer = {0};
    for (int i = 0; i < 40; i++) {
        struct answer census;
        ask_census((node_id)(2 + i % 4), &census, i % 3 == 0);
        for (int step = 0; step < 10000 && census.count == 0; step++) {
            keep_renaming(&world, &renamer);
            world_step(&world);
        }
        EXPECT(take_count(&census) == 1);
    }
    EXPECT(renamer.count > 20);
    answer_wait(&world, &renamer.answer);
    answer_deinit(&renamer.answer);
    world_close(&world);
}

TEST(a_census_of_idle_shards_logs_nothing)
{
    open_databases(&world, 3, 4);
    (void)run_in(&world, 0, OP_MSET, "a 1 b 1 c 1 d 1");
    world_run_for(&world, 500);
    const raft_index before = sum_of_logs();
    for (int lists = 0; lists < 2; lists++) {
        struct answer census;
        ask_census(2, &census, lists);
        answer_wait(&world, &census);
        EXPECT(take_count(&census) == 4);
    }
    EXPECT(sum_of_logs() == before);
    world_close(&world);
}

static enum reply_kind ask_shard(struct answer *answer, const struct bytes *mark)
{
    answer->request = (struct node_request){.only_group = GROUP_FIRST};
    answer_ask(&world, 1, answer,
               (struct request){.op = OP_CENSUS,
                                .b = (int64_t)root_map(&world)->version,
                                .args = mark,
                                .arg_count = mark != NULL},
               0);
    answer_wait(&world, answer);
    return answer->item.kind;
}

TEST(a_shard_counts_only_while_it_has_the_mark_that_it_gave)
{
    open_databases(&world, 3, 1);
    (void)run_in(&world, 0, OP_SET, "a 1");
    world_run_for(&world, 500);
    struct answer mark = {0};
    struct answer count = {0};
    REQUIRE(ask_shard(&mark, NULL) == REPLY_BULK);
    EXPECT(ask_shard(&count, &mark.item.bytes) == REPLY_INTEGER && count.item.integer == 1);
    (void)run_in(&world, 0, OP_SET, "b 1");
    EXPECT(ask_shard(&count, &mark.item.bytes) == REPLY_NIL);
    answer_deinit(&mark);
    answer_deinit(&count);
    world_close(&world);
}

/* The destination shows the key from the decision on, and the source has it until its COMMIT. */
TEST(a_key_that_its_new_database_has_shown_is_not_counted_in_its_old_one)
{
    open_databases(&world, 3, 1);
    const struct cluster_map *map = root_map(&world);
    const group_id home = map->shards[map->shard_count - 1].group;
    (void)run_in(&world, 0, OP_SET, "a 1");
    struct answer move = {.request.destination = database(&world, 1)->id};
    ask_in(&world, 3, &move, (struct request){.op = command_rows[CMD_MOVE].op}, "a 1");
    uint64_t arrived = 0;
    for (int step = 0; step < 1000 && arrived == 0; step++) {
        world_step(&world);
        for (node_id id = 1; id <= 3; id++) {
            arrived +=
                groups_replica(world.places[id].node->groups, home)->machine.meta.layout.key_count;
        }
    }
    REQUIRE(arrived > 0 && move.count == 0);
    world_crash(&world, 3, 0);
    EXPECT(run_in(&world, 0, OP_DBSIZE, "") == 0);
    answer_deinit(&move);
    world_close(&world);
}

static void begin_reshard(uint16_t shard_count)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = database(&world, 0)->changed,
                                      .keyspace = *database(&world, 0)};
    command.keyspace.shard_count = shard_count;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
}

/* Their new shard may have taken frozen keys, and changed them. */
TEST(a_shard_has_no_mark_while_keys_are_in_transit)
{
    open_databases(&world, 3, 1);
    (void)run_in(&world, 0, OP_SET, "a 1");
    begin_reshard(2);
    const struct slot_ownership *ownership = &shard_at(&world, 1)->machine.ownership;
    for (int step = 0; step < 5000 && ownership->frozen == ownership->passed; step++) {
        world_step(&world);
    }
    REQUIRE(ownership->frozen > ownership->passed);
    for (node_id id = 1; id <= 3; id++) {
        world.places[id].disk_holds = true;
    }
    struct answer mark = {0};
    EXPECT(ask_shard(&mark, NULL) == REPLY_NIL);
    answer_deinit(&mark);
    world_close(&world);
}

/* Begins a census every few ms, so that some meet each step. Returns how many. */
static size_t count_during_reshard(uint16_t shard_count, int64_t key_count)
{
    static struct answer censuses[256];
    static struct answer estimates[256];
    begin_reshard(shard_count);
    size_t count = 0;
    for (; count < 256 && database(&world, 0)->next_count > 0; count++) {
        ask_census((node_id)(1 + count % 3), &censuses[count], count % 2 == 0);
        estimates[count] = (struct answer){0};
        ask_in(&world, 1, &estimates[count],
               (struct request){.op = OP_DBSIZE, .a = DBSIZE_AT_ONCE, .level = LEVEL_LOCAL}, "");
        world_run_for(&world, 5);
    }
    for (size_t i = 0; i < count; i++) {
        answer_wait(&world, &censuses[i]);
        REQUIRE(take_count(&censuses[i]) == key_count);
        answer_wait(&world, &estimates[i]);
        REQUIRE(estimates[i].item.kind == REPLY_ARRAY || answer_starts(&estimates[i], "an array"));
        answer_deinit(&estimates[i]);
    }
    world_run_for(&world, 1000);
    REQUIRE(database(&world, 0)->next_count == 0);
    return count;
}

TEST(every_key_counts_once_throughout_a_reshard)
{
    open_databases(&world, 3, 2);
    for (int i = 0; i < 60; i++) {
        char pair[16];
        (void)snprintf(pair, sizeof pair, "k%d 1", i);
        (void)run_in(&world, 0, OP_SET, pair);
    }
    EXPECT(count_during_reshard(5, 60) > 10);
    EXPECT(count_during_reshard(3, 60) > 3);
    world_close(&world);
}
