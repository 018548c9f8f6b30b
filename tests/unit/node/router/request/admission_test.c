/* What a node refuses before it logs it, and how much work it does in one turn. */
#include "base/err.h"
#include "base/os/heap.h"
#include "harness/fake_disk.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/groups/disk_space.h"
#include "unit/node/router/caller.h"

#define MIB ((size_t)1024 * 1024)

static struct world world;
static struct fake_disk disk;

static void watch_disk(node_id id)
{
    const struct disk_probe probe = fake_disk_probe(&disk);
    disk = (struct fake_disk){.usage = {.free = 1000, .reserve = 100, .floor = 10}};
    node_watch_disk(world.places[id].node->groups, &probe);
}

/* Returns the leader, whose disk is watched. */
static node_id open_watched(size_t count)
{
    world_open(&world, count);
    const node_id leader = world_settle(&world);
    watch_disk(leader);
    return leader;
}

static bool is_answered(node_id at, struct request request, const char *text)
{
    struct answer answer = {0};
    answer_ask(&world, at, &answer, request, 0);
    answer_wait(&world, &answer);
    const bool is_so =
        text != NULL ? answer_starts(&answer, text) : answer.item.kind != REPLY_ERROR;
    answer_deinit(&answer);
    return is_so;
}

static bool transaction_is_answered(const struct request *command, const char *text)
{
    const size_t size = request_encoded_size(command);
    uint8_t *block = heap_alloc(size);
    struct writer w = writer_of(block, size);
    request_encode(command, &w);
    const struct bytes args[] = {command->args[0], bytes_of(block, size)};
    const bool is_so =
        is_answered(1, (struct request){.op = OP_EXEC, .args = args, .arg_count = 2}, text);
    heap_free(block);
    return is_so;
}

TEST(below_the_reserve_a_conditional_write_is_refused_although_it_would_change_nothing)
{
    (void)open_watched(1);
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("v")};
    const struct request set = {.op = OP_SET, .flags = REQUEST_NX, .args = args, .arg_count = 2};
    EXPECT(is_answered(1, set, "OK"));
    for (int is_full = 0; is_full <= 1; is_full++) {
        disk.usage.free = is_full ? 99 : disk.usage.free;
        world_run_for(&world, 50);
        struct pipeline pipeline = {0};
        struct answer answer = {.request = {.pipeline = &pipeline, .may_skip_log = true}};
        answer_ask(&world, 1, &answer, set, 0);
        answer_wait(&world, &answer);
        EXPECT(is_full ? answer_starts(&answer, "NOSPACE") : answer.item.kind == REPLY_NIL);
        EXPECT(world.places[1].node->ctx->counters.unlogged_writes_total == 1);
        answer_deinit(&answer);
        pipeline_deinit(&pipeline);
    }
    world_close(&world);
}

TEST(below_the_reserve_only_writes_that_add_data_are_refused_also_in_transactions)
{
    (void)open_watched(1);
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("v")};
    const struct request set = {.op = OP_SET, .args = args, .arg_count = 2};
    const struct request del = {.op = OP_DEL, .args = args, .arg_count = 1};
    EXPECT(is_answered(1, set, "OK"));
    disk.usage.free = 99;
    world_run_for(&world, 50);
    EXPECT(is_answered(1, set, "NOSPACE the disk of node 1"));
    EXPECT(transaction_is_answered(&set, "NOSPACE"));
    EXPECT(is_answered(1, (struct request){.op = OP_GET, .args = args, .arg_count = 1}, "v"));
    EXPECT(is_answered(1, del, NULL) && transaction_is_answered(&del, NULL));
    disk.usage.free = 101; /* Not yet: it would flap. */
    world_run_for(&world, 50);
    EXPECT(is_answered(1, set, "NOSPACE"));
    disk.usage.free = 120;
    world_run_for(&world, 50);
    EXPECT(is_answered(1, set, "OK"));
    world_close(&world);
}

TEST(a_write_waits_while_a_compaction_frees_space_and_is_refused_if_none_does)
{
    (void)open_watched(1);
    struct disk_probe probe = fake_disk_probe(&disk);
    probe.patience_ms = 200;
    node_watch_disk(world.places[1].node->groups, &probe);
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("v")};
    const struct request set = {.op = OP_SET, .args = args, .arg_count = 2};
    for (int helps = 1; helps >= 0; helps--) {
        disk.usage.free = 99;
        disk.usage.is_reclaiming = true;
        world_run_for(&world, 50);
        struct answer answer = {0};
        answer_ask(&world, 1, &answer, set, 0);
        world_run_for(&world, 2 * (uint64_t)node_request_timeout_ms(world.places[1].node->ctx));
        EXPECT(answer.count == 0);
        EXPECT(is_answered(1, (struct request){.op = OP_DEL, .args = args, .arg_count = 1}, NULL));
        disk.usage.free = helps ? 1000 : 99;
        disk.usage.is_reclaiming = false;
        answer_wait(&world, &answer);
        EXPECT(answer_starts(&answer, helps ? "OK" : "NOSPACE the disk of node 1"));
        answer_deinit(&answer);
    }
    world_close(&world);
}

TEST(a_stalled_engine_costs_no_term_and_later_writes_wait_instead_of_ending_in_doubt)
{
    enum { COUNT = 17 };
    const node_id leader = open_watched(3);
    const struct raft *raft = node_raft(world.places[leader].node->groups, GROUP_FIRST);
    const raft_term term = raft->hard.term;
    const raft_index applied = raft->applied_index;
    const uint32_t timeout_ms = node_request_timeout_ms(world.places[leader].node->ctx);
    disk.is_stalled = true;
    uint8_t *value = heap_alloc(2 * MIB);
    const struct bytes args[] = {bytes_of_text("k"), bytes_of(value, 2 * MIB)};
    const struct request set = {.op = OP_SET, .args = args, .arg_count = 2};
    struct answer answers[COUNT] = {0};
    for (size_t i = 0; i < COUNT; i++) {
        answer_ask(&world, leader, &answers[i], set, 0);
    }
    world_run_for(&world, timeout_ms / 2);
    EXPECT(raft->applied_index == applied && raft->commit_index > applied);
    const raft_index logged = raft->log.last_index;
    struct answer hasty = {0};
    struct answer patient = {0};
    answer_ask(&world, leader, &hasty, set, timeout_ms / 4);
    answer_ask(&world, leader, &patient, set, 0);
    world_run_for(&world, timeout_ms / 4);
    EXPECT(answer_starts(&hasty, "BUSY writes arrive faster"));
    EXPECT(patient.count == 0 && raft->log.last_index == logged);
    disk.is_stalled = false;
    answer_wait(&world, &patient);
    EXPECT(answer_starts(&patient, "OK"));
    answer_deinit(&hasty);
    answer_deinit(&patient);
    for (size_t i = 0; i < COUNT; i++) {
        answer_wait(&world, &answers[i]);
        EXPECT(answer_starts(&answers[i], "OK"));
        answer_deinit(&answers[i]);
    }
    EXPECT(raft->role == RAFT_LEADER && raft->hard.term == term);
    heap_free(value);
    world_close(&world);
}

TEST(a_command_that_stalls_the_engine_with_its_own_result_keeps_its_time)
{
    static char line[32000] = "RPUSH from ";
    world_prepare(&world, 1);
    world.options.command_memory_max = 8 * MIB;
    world_start(&world, 1);
    (void)world_settle(&world);
    watch_disk(1);
    disk.usage.free = 1000 * MIB;
    world_run_for(&world, 2000);
    memset(line + strlen(line), 'e', sizeof line - strlen(line) - 1);
    for (int i = 0; i < 300; i++) {
        struct caller pusher = {.world = &world, .node = 1};
        answer_wait(&world, caller_send(&pusher, line));
        caller_close(&pusher);
    }
    struct caller caller = {.world = &world, .node = 1};
    const struct answer *copy = caller_send(&caller, "COPY from to");
    for (int i = 0; i < 100 && shard_at(&world, 1)->machine.meter.long_entry == NULL; i++) {
        world_step(&world);
    }
    REQUIRE(shard_at(&world, 1)->machine.meter.long_entry != NULL);
    disk.is_stalled = true;
    world_run_for(&world, (uint64_t)2 * world.options.request_timeout_ms);
    disk.is_stalled = false;
    EXPECT(answer_says(&world, copy, "1") && node_says(&world, 1, "LLEN to", "300"));
    caller_close(&caller);
    world_close(&world);
}

TEST(a_write_waits_while_a_leadership_transfer_keeps_a_new_memory_limit_out_of_the_log)
{
    const node_id leader = open_one_shard(&world, 3);
    const node_id target = node_beside(&world, leader, true);
    struct replica *shard = shard_at(&world, leader);
    isolate(&world, target, true);
    REQUIRE(raft_transfer(&shard->raft, world.now_ms, target) == Q_OK);
    shard->ctx->shared.memory.limit = 8 * MIB;
    shard->groups->memory_limits.changes++;
    const raft_index last_index = shard->raft.log.last_index;
    struct caller caller = {.world = &world, .node = leader};
    const struct answer *write = caller_send(&caller, "SET key value");
    world_run_for(&world, 10);
    EXPECT(write->count == 0 && shard->raft.log.last_index == last_index);
    /* The transfer fails, because its target is cut off. */
    EXPECT(answer_says(&world, write, "OK"));
    EXPECT(shard->machine.meta.layout.memory_limit == 8 * MIB);
    caller_close(&caller);
    world_close(&world);
}

static const struct engine_ops *plain_ops;

static int get_slowly(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    world.now_ms += 3;
    return plain_ops->get(engine, key, out_value);
}

/* The most of so many small requests that one turn answers when each row takes 3 ms to read. */
static size_t most_in_a_turn(enum op op, enum level level)
{
    enum { COUNT = 60 };
    world_open(&world, 1);
    (void)world_settle(&world);
    struct engine *engine = world.places[1].engine;
    plain_ops = engine->ops;
    struct engine_ops slow = *plain_ops;
    slow.get = get_slowly;
    engine->ops = &slow;
    struct answer answers[COUNT] = {0};
    for (size_t i = 0; i < COUNT; i++) {
        const uint8_t key = (uint8_t)i;
        const struct bytes args[] = {bytes_of(&key, 1)};
        const struct request request = {.op = op, .level = level, .args = args, .arg_count = 1};
        answer_ask(&world, 1, &answers[i], request, 60000);
    }
    size_t most = 0;
    size_t done = 0;
    for (int turn = 0; turn < 1000 && done < COUNT; turn++) {
        const size_t before = done;
        while (done < COUNT && answers[done].count > 0) {
            REQUIRE(answers[done].item.kind != REPLY_ERROR);
            answer_deinit(&answers[done++]);
        }
        most = done - before > most ? done - before : most;
        struct node *node = world.places[1].node;
        if (world.places[1].job) {
            world.places[1].job = false;
            REQUIRE(wal_job_write(node_wal(node->ctx)) == Q_OK &&
                    wal_job_sync(node_wal(node->ctx)) == Q_OK);
            node_log_done(node, Q_OK);
        }
        node_turn(node);
    }
    REQUIRE(done == COUNT);
    engine->ops = plain_ops;
    world_close(&world);
    return most;
}

TEST(slow_requests_with_small_replies_take_several_turns)
{
    EXPECT(most_in_a_turn(OP_GET, LEVEL_LINEARIZABLE) <= 2);
    EXPECT(most_in_a_turn(OP_GET, LEVEL_LOCAL) <= 2);
    EXPECT(most_in_a_turn(OP_DEL, LEVEL_LINEARIZABLE) <= 12);
}

/* Asks node 1 for a page of the first shard's changes, without waiting for any. */
static void read_changes(struct answer *out_page, enum level level, struct bytes prefix)
{
    *out_page = (struct answer){.request.only_group = GROUP_FIRST};
    const struct request request = {
        .op = OP_CHANGES, .level = level, .a = 1, .b = 10, .args = &prefix, .arg_count = 1};
    answer_ask(&world, 1, out_page, request, 0);
}

TEST(reads_of_changes_keep_to_the_limit_on_bytes)
{
    enum { FITTING = 4 };
    static const uint8_t prefix[1000];
    world_prepare(&world, 3);
    world.options.waiting_bytes_max = FITTING * sizeof prefix + sizeof prefix / 2;
    world_start(&world, 1); /* Alone it finds no leader, so the reads stay in flight. */
    struct answer pages[FITTING + 1];
    for (size_t i = 0; i <= FITTING; i++) {
        read_changes(&pages[i], LEVEL_LINEARIZABLE, bytes_of(prefix, sizeof prefix));
    }
    EXPECT(answer_starts(&pages[FITTING], "BUSY"));
    for (size_t i = 0; i <= FITTING; i++) {
        EXPECT(pages[i].count == (i == FITTING));
        router_cancel(world.places[1].node->router, &pages[i].request);
        answer_deinit(&pages[i]);
    }
    world_close(&world);
}

TEST(long_polls_are_limited_and_leave_room_for_commands)
{
    enum { LIMIT = 4 };
    world_prepare(&world, 3);
    world.options.parked_max = LIMIT;
    world.options.shard_count = 2;
    world.dials = true;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 2000);
    struct answer polls[LIMIT + 1] = {0};
    for (size_t i = 0; i <= LIMIT; i++) {
        polls[i].request.only_group = GROUP_FIRST;
        answer_ask(&world, 1, &polls[i], (struct request){.op = OP_ACKNOWLEDGED, .a = 3}, 0);
    }
    EXPECT(answer_starts(&polls[LIMIT], "BUSY"));
    EXPECT(node_says(&world, 1, "SET k v", "OK"));
    EXPECT(node_says(&world, 1, "DBSIZE", "1"));
    struct answer page;
    read_changes(&page, LEVEL_LOCAL, bytes_of_text("k"));
    EXPECT(page.count == 1 && page.item.kind == REPLY_ARRAY);
    answer_deinit(&page);
    for (size_t i = 0; i <= LIMIT; i++) {
        EXPECT(polls[i].count == (i == LIMIT));
        router_cancel(world.places[1].node->router, &polls[i].request);
        answer_deinit(&polls[i]);
    }
    world_close(&world);
}
