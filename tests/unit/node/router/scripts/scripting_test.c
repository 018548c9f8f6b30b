/* Scripts among other requests: order, batching, failover, request ids and WATCH. */
#include "db/script/evaluate.h"
#include "db/script/function_store.h"
#include "db/script/registry.h"
#include "db/transaction.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"

#define T(text) bytes_of_text(text)
#define RUN     30

/* Reads and writes apart, so that a stale state would lose an update. */
static const char ADD_ONE[] = "local n = (redis.call('get', KEYS[1]) or 0) + 1 "
                              "redis.call('set', KEYS[1], n) return n";

static void run_script(struct world *world,
                       node_id id,
                       struct answer *answer,
                       const char *code,
                       struct request request)
{
    const struct script_sha sha = script_sha_of(T(code));
    const struct bytes args[] = {script_sha_bytes(&sha),
                                 T((request.a & SCRIPT_BY_HASH) != 0 ? "" : code),
                                 T(""),
                                 T(""),
                                 T(""),
                                 T("1"),
                                 T("n")};
    request.op = request.op == OP_SCRIPT_RO ? OP_SCRIPT_RO : OP_SCRIPT;
    request.args = args;
    request.arg_count = sizeof args / sizeof args[0];
    answer_ask(world, id, answer, request, 0);
}

static node_id open_world(struct world *world)
{
    world_prepare(world, 3);
    world->options.script_time_ms = 1;
    for (node_id id = 1; id <= 3; id++) {
        world_start(world, id);
    }
    const node_id leader = world_settle(world);
    for (node_id id = 1; id <= 3; id++) {
        struct answer answer = {0};
        answer_set(world, id, &answer, "warm", "up");
        answer_wait(world, &answer);
        REQUIRE(node_has_version(world->places[id].node->ctx, CLUSTER_VERSION_2));
        answer_deinit(&answer);
    }
    return leader;
}

static bool says_number(struct world *world, struct answer *answer, int64_t wanted)
{
    answer_wait(world, answer);
    const bool is_right = answer->item.kind == REPLY_INTEGER && answer->item.integer == wanted;
    if (!is_right) {
        print_message("wanted %lld, got %lld %.*s\n", (long long)wanted,
                      (long long)answer->item.integer, (int)answer->item.bytes.size,
                      answer->item.bytes.data);
    }
    answer_deinit(answer);
    return is_right;
}

static raft_index last_index(const struct world *world, node_id id)
{
    return groups_replica(world->places[id].node->groups, GROUP_FIRST)->raft.log.last_index;
}

TEST(scripts_and_plain_writes_enter_the_log_together_and_none_is_answered_before_its_commit)
{
    struct world world;
    const node_id leader = open_world(&world);
    const raft_index before = last_index(&world, leader);
    struct answer answers[RUN] = {0};
    for (size_t i = 0; i < RUN; i++) {
        if (i % 3 == 0) {
            answer_increment(&world, leader, &answers[i], "n", "");
        } else {
            run_script(&world, leader, &answers[i], ADD_ONE, (struct request){0});
        }
        EXPECT(answers[i].count == 0);
    }
    EXPECT(last_index(&world, leader) == before + RUN);
    for (size_t i = 0; i < RUN; i++) {
        EXPECT(says_number(&world, &answers[i], (int64_t)i + 1));
    }
    world_close(&world);
}

TEST(a_speculation_stays_right_while_the_real_state_catches_up_behind_it)
{
    struct world world;
    const node_id leader = open_world(&world);
    world.delay_max_ms = 3;
    static struct answer answers[400];
    for (size_t i = 0; i < 400; i++) {
        if (i % 7 < 3) {
            answer_increment(&world, leader, &answers[i], "n", "");
        } else {
            run_script(&world, leader, &answers[i], ADD_ONE, (struct request){0});
        }
        world_run_for(&world, i % 3 == 0 ? 1 : 0);
    }
    for (size_t i = 0; i < 400; i++) {
        EXPECT(says_number(&world, &answers[i], (int64_t)i + 1));
    }
    world_close(&world);
}

TEST(long_scripts_take_turns_and_keep_the_order_of_their_connection)
{
    static const char SLOW[] = "for i = 1, 60000 do end return redis.call('incr', KEYS[1])";
    struct world world;
    const node_id leader = open_world(&world);
    const node_id askers[] = {leader, world_other(&world, leader, leader)};
    for (size_t round = 0; round < 2; round++) {
        struct pipeline pipeline = {0};
        struct answer answers[8] = {0};
        const raft_index before = last_index(&world, leader);
        for (size_t i = 0; i < 8; i++) {
            answers[i].request.pipeline = &pipeline;
            if (i % 2 == 0) {
                run_script(&world, askers[round], &answers[i], SLOW, (struct request){0});
            } else {
                answer_increment(&world, askers[round], &answers[i], "n", "");
            }
        }
        EXPECT(last_index(&world, leader) <= before + 2);
        for (size_t i = 0; i < 8; i++) {
            EXPECT(says_number(&world, &answers[i], (int64_t)(8 * round + i + 1)));
        }
        pipeline_deinit(&pipeline);
    }
    world_close(&world);
}

TEST(a_deposed_leader_runs_its_script_again_on_the_state_of_the_next_one)
{
    struct world world;
    const node_id old = open_world(&world);
    const node_id a = world_other(&world, old, old);
    const node_id b = world_other(&world, old, a);
    world_cut(&world, old, a, true);
    world_cut(&world, old, b, true);
    struct answer lost = {0};
    struct answer other = {0};
    run_script(&world, old, &lost, ADD_ONE, (struct request){0});
    while (world_leader(&world) == old || world_leader(&world) == NODE_NONE) {
        world_step(&world);
    }
    run_script(&world, world_leader(&world), &other, ADD_ONE, (struct request){0});
    EXPECT(says_number(&world, &other, 1) && lost.count == 0);
    world_cut(&world, old, a, false);
    world_cut(&world, old, b, false);
    EXPECT(says_number(&world, &lost, 2));
    world_close(&world);
}

TEST(a_request_id_makes_a_script_take_effect_once)
{
    struct world world;
    const node_id leader = open_world(&world);
    struct answer answers[4] = {0};
    for (node_id id = 1; id <= 3; id++) {
        run_script(&world, id, &answers[id], ADD_ONE,
                   (struct request){.request_id = T("1700000000000-a")});
    }
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(says_number(&world, &answers[id], 1));
    }
    run_script(&world, world_other(&world, leader, leader), &answers[0],
               "return 0 + redis.call('get', KEYS[1])", (struct request){.op = OP_SCRIPT_RO});
    EXPECT(says_number(&world, &answers[0], 1));
    world_close(&world);
}

static void change_registry(struct world *world, node_id id, enum op op, const char *code)
{
    const struct script_sha sha = script_sha_of(T(code));
    const struct bytes args[] = {script_sha_bytes(&sha), T(code)};
    struct answer answer = {0};
    answer_ask(world, id, &answer,
               (struct request){.op = op, .args = args, .arg_count = op == OP_SCRIPT_STORE ? 2 : 0},
               0);
    answer_wait(world, &answer);
    REQUIRE(answer.item.kind == REPLY_ARRAY);
    answer_deinit(&answer);
}

TEST(a_leader_fetches_the_text_of_a_hash_and_keeps_the_order_of_the_connection)
{
    for (int is_remote = 0; is_remote < 2; is_remote++) {
        struct world world;
        const node_id leader = open_world(&world);
        const node_id asker = is_remote ? world_other(&world, leader, leader) : leader;
        change_registry(&world, asker, OP_SCRIPT_STORE, ADD_ONE);
        struct pipeline pipeline = {0};
        struct answer answers[6] = {0};
        for (size_t i = 0; i < 6; i++) {
            answers[i].request.pipeline = &pipeline;
            if (i % 2 == 0) {
                run_script(&world, asker, &answers[i], ADD_ONE,
                           (struct request){.a = SCRIPT_BY_HASH});
            } else {
                answer_increment(&world, asker, &answers[i], "n", "");
            }
        }
        for (size_t i = 0; i < 6; i++) {
            EXPECT(says_number(&world, &answers[i], (int64_t)i + 1));
        }
        pipeline_deinit(&pipeline);
        world_close(&world);
    }
}

TEST(a_read_only_script_waits_for_its_text)
{
    for (int is_remote = 0; is_remote < 2; is_remote++) {
        struct world world;
        const node_id leader = open_world(&world);
        const node_id asker = is_remote ? world_other(&world, leader, leader) : leader;
        change_registry(&world, asker, OP_SCRIPT_STORE, "return 7");
        struct pipeline pipeline = {0};
        struct answer answer = {.request.pipeline = &pipeline};
        run_script(&world, asker, &answer, "return 7",
                   (struct request){.op = OP_SCRIPT_RO, .a = SCRIPT_BY_HASH});
        EXPECT(says_number(&world, &answer, 7));
        pipeline_deinit(&pipeline);
        world_close(&world);
    }
}

TEST(a_call_that_is_under_way_finds_the_library_that_was_replaced)
{
    static const char *const TEXTS[] = {
        "#!lua name=a\nredis.register_function('f', function() return 1 end)",
        "#!lua name=a\nredis.register_function('f', function() return 2 end)"};
    struct world world;
    const node_id leader = open_world(&world);
    struct answer answers[3] = {0};
    for (size_t i = 0; i < 2; i++) {
        const struct bytes args[] = {T(""), T(TEXTS[i])};
        answer_ask(&world, leader, &answers[i],
                   (struct request){.op = OP_FUNCTION_STORE,
                                    .a = FUNCTION_POLICY_REPLACE,
                                    .args = args,
                                    .arg_count = 2},
                   0);
        answer_wait(&world, &answers[i]);
        EXPECT(answers[i].item.kind == REPLY_ARRAY);
        answer_deinit(&answers[i]);
    }
    world_run_for(&world, 50);
    const struct script_sha sha = script_sha_of(T(TEXTS[0]));
    uint8_t name[SCRIPT_SHA_SIZE + 1] = {[SCRIPT_SHA_SIZE] = 'f'};
    memcpy(name, sha.digits, SCRIPT_SHA_SIZE);
    const struct bytes args[] = {bytes_of(name, sizeof name), T(""), T(""), T(""), T(""), T("0")};
    answer_ask(&world, leader, &answers[2],
               (struct request){.op = OP_SCRIPT, .a = SCRIPT_BY_HASH, .args = args, .arg_count = 6},
               0);
    EXPECT(says_number(&world, &answers[2], 1));
    world_close(&world);
}

/* Keeps the script's text from the node in the context, unless that has asked for it. */
static enum world_verdict withhold_text(struct world *world, const struct world_message *message)
{
    const bool has_text = memmem(message->body, message->size, ADD_ONE, sizeof ADD_ONE - 1) != NULL;
    return has_text && message->to == *(const node_id *)world->judge_context &&
                   world_message_type(message) != PEER_FORWARD_REPLY
               ? WORLD_DROP
               : WORLD_PASS;
}

TEST(a_leader_whose_replica_of_the_registry_is_behind_asks_the_leader_of_the_registry)
{
    struct world world;
    node_id leader = open_world(&world);
    const node_id other = world_other(&world, leader, leader);
    for (node_id id = 1; id <= 3; id++) {
        node_transfer(world.places[id].node->groups, CLUSTER_GROUP_ROOT, other);
    }
    world_run_for(&world, 50);
    REQUIRE(groups_replica(world.places[other].node->groups, CLUSTER_GROUP_ROOT)->raft.role ==
            RAFT_LEADER);
    REQUIRE(groups_replica(world.places[leader].node->groups, GROUP_FIRST)->raft.role ==
            RAFT_LEADER);
    world.judge = withhold_text;
    world.judge_context = &leader;
    change_registry(&world, other, OP_SCRIPT_STORE, ADD_ONE);
    struct answer answer = {0};
    run_script(&world, other, &answer, ADD_ONE, (struct request){.a = SCRIPT_BY_HASH});
    EXPECT(says_number(&world, &answer, 1));
    world_close(&world);
}

TEST(a_hash_that_was_dropped_or_flushed_is_refused_until_its_script_is_loaded_again)
{
    for (int64_t generation = 0; generation < 2; generation++) {
        struct world world;
        const node_id leader = open_world(&world);
        if (generation > 0) {
            change_registry(&world, leader, OP_SCRIPT_FLUSH, "");
        }
        struct answer answers[2] = {0};
        run_script(&world, leader, &answers[0], ADD_ONE, (struct request){.a = SCRIPT_BY_HASH});
        answer_wait(&world, &answers[0]);
        EXPECT(answer_starts(&answers[0], "NOSCRIPT"));
        answer_deinit(&answers[0]);
        change_registry(&world, leader, OP_SCRIPT_STORE, ADD_ONE);
        run_script(&world, leader, &answers[1], ADD_ONE,
                   (struct request){.a = SCRIPT_BY_HASH | generation << SCRIPT_GENERATION_SHIFT});
        EXPECT(says_number(&world, &answers[1], 1));
        world_close(&world);
    }
}

/* Reads are not ordered among themselves, so its message could overtake another. */
TEST(a_read_only_script_cannot_publish)
{
    struct world world;
    const node_id leader = open_world(&world);
    struct answer answer = {0};
    run_script(&world, leader, &answer, "return redis.pcall('publish', 'news', 'x')",
               (struct request){.op = OP_SCRIPT_RO});
    answer_wait(&world, &answer);
    EXPECT(answer_starts(&answer, "ERR Write commands are not allowed from read-only scripts"));
    answer_deinit(&answer);
    world_close(&world);
}

/* Watches an absent key, creates and removes `touched`, and tells whether EXEC then did anything.
 */
static bool exec_succeeds(struct world *world, node_id leader, const char *touched, bool waits)
{
    struct answer answers[4] = {0};
    const struct bytes key = T("absent");
    const struct bytes other = T(touched);
    answer_ask(world, leader, &answers[0],
               (struct request){
                   .op = OP_VERSIONS, .a = VERSIONS_SAY_ABSENT_SINCE, .args = &key, .arg_count = 1},
               0);
    answer_wait(world, &answers[0]);
    const struct bytes reply = buf_bytes(&answers[0].reply);
    answer_set(world, leader, &answers[1], touched, "1");
    answer_ask(world, leader, &answers[2],
               (struct request){.op = OP_DEL, .args = &other, .arg_count = 1}, 0);
    if (waits) {
        answer_wait(world, &answers[2]);
        world_run_for(world, 5);
    }
    const struct bytes args[] = {key, key,
                                 bytes_of(reply.data + reply.size - VERSION_SIZE, VERSION_SIZE)};
    answer_ask(world, leader, &answers[3],
               (struct request){.op = OP_EXEC, .a = 1, .args = args, .arg_count = 3}, 0);
    answer_wait(world, &answers[3]);
    const enum reply_kind kind = answers[3].item.kind;
    REQUIRE(kind == REPLY_ARRAY || kind == REPLY_NIL);
    for (size_t i = 0; i < 4; i++) {
        answer_deinit(&answers[i]);
    }
    return kind == REPLY_ARRAY;
}

TEST(watch_notices_a_key_that_came_and_went_whether_that_is_applied_or_pending)
{
    struct world world;
    const node_id leader = open_world(&world);
    for (int waits = 0; waits < 2; waits++) {
        EXPECT(!exec_succeeds(&world, leader, "absent", waits));
        EXPECT(exec_succeeds(&world, leader, "another", waits));
    }
    world_close(&world);
}

static int get_damaged(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    (void)engine;
    (void)key;
    (void)out_value;
    return Q_ECORRUPT;
}

TEST(a_script_that_meets_damaged_data_runs_at_the_next_leader)
{
    struct world world;
    const node_id leader = open_world(&world);
    world.places[leader].may_fail = true;
    struct engine *engine = world.places[leader].node->ctx->env->engine;
    const struct engine_ops *whole = engine->ops;
    struct engine_ops damaged = *whole;
    damaged.get = get_damaged;
    engine->ops = &damaged;
    const node_id follower = world_other(&world, leader, leader);
    struct pipeline pipeline = {0};
    struct answer answer = {.request.pipeline = &pipeline};
    run_script(&world, follower, &answer, ADD_ONE, (struct request){0});
    EXPECT(says_number(&world, &answer, 1));
    EXPECT(world.places[leader].node->ctx->failure == Q_ECORRUPT);
    engine->ops = whole;
    pipeline_deinit(&pipeline);
    world_close(&world);
}
