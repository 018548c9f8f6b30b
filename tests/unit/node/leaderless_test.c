/* Leaderless keyspaces on several nodes: what each level promises, on whole nodes with logs and
 * engines. The protocol alone is tested in core/leaderless, and both under faults by the simulator.
 */
#include "base/err.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/moves/life_driver.h"
#include "node/leaderless/repair/transfer.h"

#include <stdio.h>

#define PATIENCE_MS 20000
#define KEYS        40

/* ---- levels ---- */

TEST(a_session_sees_its_own_writes_wherever_it_goes)
{
    struct token token = {0};
    loose_open(3, 3, 1);
    answer.request.token = &token;
    char value[16];
    for (int i = 0; i < 30; i++) {
        const node_id at = (node_id)(1 + i % 3);
        (void)snprintf(value, sizeof value, "v%d", i);
        loose_set(at, LEVEL_CAUSAL, "k", value);
        EXPECT(token.exact_count > 0);
        EXPECT(loose_holds(1 + at % 3, LEVEL_CAUSAL, "k", value));
    }
    loose_close();
}

/* Nodes that have no shard in common say nothing to each other when nothing happens. */
TEST(any_node_serves_a_shard_whose_replicas_it_has_not_heard_for_long)
{
    loose_open(4, 1, 1);
    loose_set(1, LEVEL_CAUSAL, "k", "value");
    for (node_id at = 1; at <= 4; at++) {
        root_run_for(&world, 10000);
        EXPECT(loose_holds(at, LEVEL_QUORUM, "k", "value"));
    }
    loose_close();
}

TEST(what_is_nowhere_to_be_had_is_said_and_not_guessed)
{
    struct token token = {0};
    loose_open(3, 3, 1);
    loose_cut_off(1, true);
    answer.request.token = &token;
    loose_set(1, LEVEL_ONE, "k", "new");
    /* The others have nothing of it, and 1 cannot be asked. */
    EXPECT(loose_is_refused(loose_run(2, OP_GET, LEVEL_CAUSAL, "k", NULL), "CAUSAL"));
    EXPECT(loose_holds(2, LEVEL_ONE, "k", NULL));
    struct leaderless_summary summary;
    node_leaderless_summary(loose_node(1)->leaderless, &summary);
    EXPECT(summary.count == 1 && summary.peer_count == 2);
    EXPECT(summary.peers[0].node == 2 && summary.peers[1].node == 3);
    EXPECT(summary.peers[1].operations == 1 && summary.peers[1].bytes > 0);
    EXPECT(summary.peers[1].age_ms > 0 && !summary.peers[1].is_live);
    loose_cut_off(1, false);
    EXPECT(loose_holds(2, LEVEL_CAUSAL, "k", "new"));
    loose_close();
}

/* Of a keyspace whose replicas answer from what they have. */
static void answer_alone(void)
{
    for (node_id at = 1; at <= world.count; at++) {
        loose_node(at)->ctx->options.own_replica_ms = 80;
    }
}

TEST(a_copy_that_answers_alone_waits_a_moment_and_then_refuses)
{
    struct token token = {0};
    struct token nothing = {0};
    loose_open(3, 3, 1);
    answer_alone();
    loose_set(1, LEVEL_CAUSAL, "k", "old");
    loose_settle();
    loose_cut_off(2, true);
    answer.request.token = &token;
    loose_set(1, LEVEL_CAUSAL, "k", "new");
    EXPECT(loose_holds(3, LEVEL_CAUSAL, "k", "new"));
    const uint64_t asked_ms = loose_node(2)->ctx->now_ms;
    EXPECT(loose_is_refused(loose_run(2, OP_GET, LEVEL_CAUSAL, "k", NULL), "CAUSAL"));
    EXPECT(loose_is_refused(loose_run(2, OP_SET, LEVEL_CAUSAL, "k", "lost"), "CAUSAL"));
    EXPECT(loose_node(2)->ctx->now_ms - asked_ms < 250);
    answer.request.token = &nothing;
    EXPECT(loose_holds(2, LEVEL_CAUSAL, "k", "old"));
    loose_cut_off(2, false);
    loose_settle();
    answer.request.token = &token;
    EXPECT(loose_holds(2, LEVEL_CAUSAL, "k", "new"));
    loose_close();
}

TEST(who_was_cut_off_stays_behind_for_a_while_where_that_is_wanted)
{
    loose_open(3, 3, 1);
    for (node_id at = 1; at <= 3; at++) {
        loose_node(at)->ctx->options.watch_ms = 100;
        loose_node(at)->ctx->options.resume_delay_ms = 2000;
    }
    loose_set(1, LEVEL_ALL, "k", "old");
    root_run_for(&world, 3000);
    loose_set(1, LEVEL_ONE, "k", "middle");
    root_run_for(&world, 300);
    EXPECT(loose_holds(2, LEVEL_ONE, "k", "middle")); /* Silence is not being cut off. */
    loose_cut_off(2, true);
    loose_set(1, LEVEL_ONE, "k", "new");
    root_run_for(&world, 1000);
    loose_cut_off(2, false);
    root_run_for(&world, 1500);
    EXPECT(loose_holds(2, LEVEL_ONE, "k", "middle") && loose_holds(3, LEVEL_ONE, "k", "new"));
    root_run_for(&world, 1500);
    EXPECT(loose_holds(2, LEVEL_ONE, "k", "new"));
    loose_close();
}

TEST(a_set_may_say_whether_there_was_a_value)
{
    static const struct bytes ARGS[] = {{(const uint8_t *)"k", 1}, {(const uint8_t *)"v", 1}};
    loose_open(3, 1, 1);
    const struct request set = {.op = OP_SET,
                                .flags = REQUEST_SAY_REPLACED,
                                .level = LEVEL_CAUSAL,
                                .keyspace = loose,
                                .args = ARGS,
                                .arg_count = 2};
    for (int i = 0; i < 6; i++) {
        answer_ask(&world, (node_id)(1 + i % 3), &answer, set, 1000);
        while (answer.count == 0) {
            root_step(&world);
        }
        EXPECT(answer.item.kind == REPLY_INTEGER && answer.item.integer == i % 2);
        if (i % 2 == 1) {
            (void)loose_run(1, OP_DEL, LEVEL_CAUSAL, "k", NULL);
        }
    }
    loose_close();
}

TEST(both_sides_of_a_partition_serve_and_quorums_only_one)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "before");
    loose_cut_off(1, true);
    root_run_for(&world, 2000);
    loose_set(1, LEVEL_CAUSAL, "here", "1");
    loose_set(2, LEVEL_CAUSAL, "there", "1");
    EXPECT(loose_holds(1, LEVEL_CAUSAL, "k", "before") &&
           loose_holds(3, LEVEL_CAUSAL, "k", "before"));
    loose_set(2, LEVEL_QUORUM, "k", "after");
    EXPECT(loose_holds(3, LEVEL_QUORUM, "k", "after"));
    EXPECT(loose_is_refused(loose_run(1, OP_SET, LEVEL_QUORUM, "k", "lost"), "NOREPLICAS"));
    EXPECT(loose_is_refused(loose_run(1, OP_GET, LEVEL_QUORUM, "k", NULL), "NOREPLICAS"));
    EXPECT(loose_is_refused(loose_run(2, OP_GET, LEVEL_ALL, "k", NULL), "NOREPLICAS"));
    loose_cut_off(1, false);
    loose_settle();
    EXPECT(loose_holds(1, LEVEL_ONE, "k", "after") && loose_holds(1, LEVEL_ONE, "there", "1"));
    EXPECT(loose_holds(2, LEVEL_ONE, "here", "1"));
    loose_close();
}

static enum world_verdict lose_what_copies_of_3_say(struct world *of,
                                                    const struct world_message *message)
{
    (void)of;
    return (message->from == 3 || message->to == 3) &&
                   world_message_type(message) == PEER_LEADERLESS
               ? WORLD_DROP
               : WORLD_PASS;
}

/* Its clock was wrong when it needed one for the first time, and it heard of no other. */
TEST(what_was_written_an_hour_ahead_is_read_and_overwritten_by_quorums)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "now");
    world.judge = lose_what_copies_of_3_say;
    root_run_for(&world, 6000);
    world.places[3].wall_ahead_ms += 3600000;
    loose_node(3)->leaderless->clock.phase = MEDIAN_IDLE;
    root_run_for(&world, 3000);
    loose_set(3, LEVEL_ONE, "k", "later");
    world.judge = NULL;
    root_run_for(&world, 3000);
    for (node_id at = 1; at <= 3; at++) {
        EXPECT(loose_holds(at, LEVEL_QUORUM, "k", "later"));
    }
    loose_set(1, LEVEL_ALL, "k", "last");
    EXPECT(loose_holds(3, LEVEL_ONE, "k", "last"));
    loose_close();
}

TEST(a_quorum_write_outlives_the_node_that_took_it)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_QUORUM, "k", "kept");
    world_crash(&world, 1, 0);
    root_run_for(&world, 2000);
    EXPECT(loose_holds(2, LEVEL_QUORUM, "k", "kept") && loose_holds(3, LEVEL_QUORUM, "k", "kept"));
    loose_close();
}

/* ---- away for a while ---- */

static void write_keys(node_id at, const char *value)
{
    char key[16];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof key, "k%d", i);
        loose_set(at, LEVEL_ONE, key, value);
    }
}

static void be_away(uint64_t log_keep_bytes)
{
    loose_open(3, 3, 1);
    for (node_id at = 1; at <= 3; at++) {
        loose_node(at)->ctx->options.log_keep_bytes = log_keep_bytes;
    }
    loose_set(1, LEVEL_ALL, "k7", "old");
    loose_set(1, LEVEL_ALL, "gone", "old");
    world_crash(&world, 3, 100);
    root_run_for(&world, 1000);
    write_keys(2, "new");
    REQUIRE(loose_run(1, OP_DEL, LEVEL_ONE, "gone", NULL)->integer == 1);
    root_run_for(&world, 3000);
    root_start(&world, 3);
    loose_settle();
    REQUIRE(loose_holds(3, LEVEL_ONE, "k7", "new") && loose_holds(3, LEVEL_ONE, "gone", NULL));
}

TEST(who_was_away_is_sent_what_it_missed)
{
    be_away(1 << 20);
    EXPECT(loose_node(2)->leaderless->transfer_count == 0);
    loose_close();
}

/* All but the first two messages. */
static enum world_verdict lose_what_2_says(struct world *of, const struct world_message *message)
{
    int *heard = of->judge_context;
    const bool is_its = message->from == 2 && world_message_type(message) == PEER_LEADERLESS;
    return is_its && (*heard)++ >= 2 ? WORLD_DROP : WORLD_PASS;
}

/* Beats tell that there are no writes, and are not logged: a node that restarts has less than it
 * had said. It is believed when it says so three times, and may have no reason to. */
TEST(who_has_forgotten_beats_is_sent_what_comes_next)
{
    loose_open(2, 2, 1);
    loose_set(1, LEVEL_ALL, "k", "first");
    root_run_for(&world, 3000);
    world_crash(&world, 2, SIZE_MAX);
    root_start(&world, 2);
    int heard = 0;
    world.judge = lose_what_2_says;
    world.judge_context = &heard;
    root_run_for(&world, 10000);
    world.judge = NULL;
    loose_set(1, LEVEL_ONE, "k", "second");
    root_run_for(&world, 5000);
    EXPECT(loose_holds(2, LEVEL_ONE, "k", "second"));
    loose_close();
}

TEST(who_was_away_for_too_long_is_given_the_state)
{
    be_away(1000);
    struct leaderless_status status;
    node_leaderless_status(loose_node(2)->leaderless, 0, &status);
    EXPECT(status.log_bytes <= 4000);
    loose_close();
}

static enum world_verdict lose_what_3_hears(struct world *of, const struct world_message *message)
{
    (void)of;
    return message->to == 3 ? WORLD_DROP : WORLD_PASS;
}

/* Its offers come on, and the answers do not get there. */
TEST(who_is_offered_a_state_by_a_deaf_node_takes_that_of_another)
{
    loose_open(3, 3, 1);
    loose_node(3)->ctx->options.log_keep_bytes = 1000;
    world_cut(&world, 2, 3, true);
    world_cut(&world, 1, 2, true);
    write_keys(3, "new");
    root_run_for(&world, 3000);
    world_cut(&world, 2, 3, false);
    world_cut(&world, 1, 2, false);
    world.judge = lose_what_3_hears;
    root_run_for(&world, 20000);
    EXPECT(loose_holds(2, LEVEL_ONE, "k7", "new"));
    loose_close();
}

/* When everybody has everything, deletions are forgotten and nobody says anything more. */
TEST(an_idle_shard_is_silent_and_remembers_no_deletion)
{
    loose_open(3, 3, 1);
    write_keys(1, "x");
    char key[16];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof key, "k%d", i);
        (void)loose_run(2, OP_DEL, LEVEL_ONE, key, NULL);
    }
    root_run_for(&world, 6000);
    for (node_id at = 1; at <= 3; at++) {
        struct leaderless_status status;
        node_leaderless_status(loose_node(at)->leaderless, 0, &status);
        EXPECT(status.forgettable == 0 && status.unapplied == 0);
        struct leaderless_summary summary;
        node_leaderless_summary(loose_node(at)->leaderless, &summary);
        EXPECT(summary.waits_for == NODE_NONE && summary.peers[0].operations == 0);
        EXPECT(leaderless_shards_pace_ms(loose_node(at)->leaderless) == 0);
    }
    EXPECT(loose_agrees());
    loose_close();
}

/* ---- replicas that come and go ---- */

static void ask_for_replicas(uint8_t replication)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(root_map(&world), loose);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.replication = replication;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
}

static void change_replication(uint8_t replication)
{
    ask_for_replicas(replication);
    for (int i = 0; i < PATIENCE_MS; i++) {
        root_step(&world);
        if (cluster_map_shard(root_map(&world), loose_shard())->replicas.count == replication &&
            loose_agrees()) {
            return;
        }
    }
    test_failed("the shard has as many replicas as it is to have", __FILE__, __LINE__);
}

TEST(replicas_come_and_go_with_all_they_have)
{
    struct token token = {0};
    loose_open(4, 1, 1);
    answer.request.token = &token;
    write_keys(2, "x");
    change_replication(3);
    loose_set(3, LEVEL_CAUSAL, "k1", "y");
    change_replication(4);
    change_replication(1);
    for (node_id at = 1; at <= 4; at++) {
        EXPECT(loose_holds(at, LEVEL_CAUSAL, "k1", "y") &&
               loose_holds(at, LEVEL_CAUSAL, "k39", "x"));
    }
    root_run_for(&world, 1000);
    size_t shards = 0;
    for (node_id at = 1; at <= 4; at++) {
        shards += node_leaderless_count(loose_node(at)->leaderless);
        EXPECT(loose_node(at)->control->lifecycle->unclean_count == 0);
    }
    EXPECT(shards == 1);
    loose_close();
}

/* A new replica has nothing, although its node has made some of it. */
/* Tokens ask of everybody for what is stable, also of who has never written anything. */
TEST(a_new_replica_of_an_idle_shard_satisfies_old_tokens)
{
    struct token token = {0};
    loose_open(4, 3, 1);
    answer.request.token = &token;
    loose_set(1, LEVEL_CAUSAL, "k", "value");
    root_run_for(&world, 10000);
    EXPECT(loose_holds(1, LEVEL_CAUSAL, "k", "value") && token.floor > 0);
    change_replication(4);
    root_run_for(&world, 1000);
    answer_alone();
    for (node_id at = 1; at <= 4; at++) {
        EXPECT(loose_holds(at, LEVEL_CAUSAL, "k", "value"));
    }
    loose_close();
}

TEST(a_replica_that_comes_back_is_given_its_own_writes_too)
{
    loose_open(4, 4, 1);
    for (node_id at = 1; at <= 4; at++) {
        const char key[] = {(char)('a' + at), 0};
        loose_set(at, LEVEL_ALL, key, "x");
    }
    change_replication(1);
    root_run_for(&world, 1000);
    change_replication(4);
    for (node_id at = 1; at <= 4; at++) {
        const char key[] = {(char)('a' + at), 0};
        EXPECT(loose_holds(at, LEVEL_ONE, key, "x"));
    }
    loose_close();
}

static void change_state(node_id of, enum cluster_node_state state)
{
    const struct cluster_node *node = cluster_map_node(root_map(&world), of);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE, .made_for = node->changed, .node = *node};
    command.node.state = state;
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
}

static const struct cluster_shard *shard_now(void)
{
    return cluster_map_shard(root_map(&world), loose_shard());
}

TEST(a_removed_node_passes_on_what_only_it_had)
{
    loose_open(4, 3, 1);
    const struct cluster_shard *found = cluster_map_shard(root_map(&world), loose_shard());
    const node_id leaver = found->replicas.nodes[0];
    /* For now what it writes reaches nobody. */
    for (size_t i = 1; i < found->replicas.count; i++) {
        world_cut(&world, leaver, found->replicas.nodes[i], true);
    }
    loose_set(leaver, LEVEL_ONE, "k", "mine");
    for (node_id other = 1; other <= 4; other++) {
        world_cut(&world, leaver, other, false);
    }
    change_state(leaver, CLUSTER_NODE_DRAINING);
    for (int i = 0; i < PATIENCE_MS && node_leaderless_count(loose_node(leaver)->leaderless) > 0;
         i++) {
        root_step(&world);
    }
    EXPECT(node_leaderless_count(loose_node(leaver)->leaderless) == 0);
    loose_settle();
    EXPECT(loose_holds(leaver == 1 ? 2 : 1, LEVEL_ONE, "k", "mine"));
    loose_close();
}

TEST(who_leaves_is_waited_for)
{
    loose_open(4, 3, 1);
    const node_id leaver = shard_now()->replicas.nodes[0];
    loose_cut_off(leaver, true);
    loose_set(leaver, LEVEL_ONE, "k", "mine");
    root_run_for(&world, 3000);
    change_state(leaver, CLUSTER_NODE_DRAINING);
    root_run_for(&world, 5000);
    EXPECT(cluster_members_have(&shard_now()->abandoned, leaver));
    loose_cut_off(leaver, false);
    loose_settle();
    EXPECT(loose_holds(leaver == 1 ? 2 : 1, LEVEL_ONE, "k", "mine"));
    loose_close();
}

/* The first node that is to have no replica. */
static node_id outsider(void)
{
    node_id id = 1;
    while (cluster_members_have(&shard_now()->replicas, id)) {
        id++;
    }
    return id;
}

static void move_to(const node_id nodes[3])
{
    const struct cluster_command command = root_target(&world, loose_shard(), nodes, 3);
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
}

static size_t most_origins(void)
{
    size_t most = 0;
    for (node_id at = 1; at <= world.count; at++) {
        const struct leaderless_replica *replica =
            groups_leaderless(loose_node(at)->groups, loose_shard());
        most = replica != NULL && replica->core.applied.count > most ? replica->core.applied.count
                                                                     : most;
    }
    return most;
}

/* V has room for 32 origins. A shard that is moved again and again has had more. */
TEST(replicas_that_have_left_are_forgotten_in_the_end)
{
    loose_open(5, 3, 1);
    write_keys(shard_now()->replicas.nodes[0], "x");
    for (int i = 0; i < 4; i++) {
        const struct cluster_members replicas = shard_now()->replicas;
        loose_set(replicas.nodes[2], LEVEL_ONE, "k1", i % 2 == 0 ? "even" : "odd");
        move_to((node_id[]){replicas.nodes[1], replicas.nodes[2], outsider()});
        loose_settle();
    }
    EXPECT(most_origins() > 3);
    for (int i = 0; i < PATIENCE_MS && most_origins() > 3; i++) {
        root_step(&world);
    }
    EXPECT(most_origins() == 3);
    for (node_id at = 1; at <= 5; at++) { /* Nor does a restart bring them back. */
        world_crash(&world, at, 0);
        root_start(&world, at);
    }
    root_run_for(&world, 5000);
    EXPECT(most_origins() == 3);
    EXPECT(loose_holds(1, LEVEL_QUORUM, "k1", "odd") && loose_holds(2, LEVEL_QUORUM, "k2", "x"));
    loose_close();
}

/* It was to have a replica while it was down, and is to have none now that it is back. */
TEST(who_has_nothing_to_pass_on_says_so)
{
    loose_open(4, 3, 1);
    const struct cluster_members replicas = shard_now()->replicas;
    const node_id other = outsider();
    world_crash(&world, other, 0);
    root_run_for(&world, 2000);
    move_to((node_id[]){replicas.nodes[0], replicas.nodes[1], other});
    move_to(replicas.nodes);
    EXPECT(cluster_members_have(&shard_now()->abandoned, other));
    root_start(&world, other);
    loose_settle();
    loose_close();
}

/* Reports of before the change say nothing of what was written since: such a quorum may not know
 * of the new replica. */
TEST(replicas_change_when_a_majority_knows_of_it)
{
    loose_open(5, 3, 1);
    const struct cluster_members replicas = shard_now()->replicas;
    const node_id other = outsider();
    world_crash(&world, replicas.nodes[1], 0);
    world_crash(&world, replicas.nodes[2], 0);
    root_run_for(&world, 3000);
    move_to((node_id[]){replicas.nodes[1], replicas.nodes[2], other});
    for (int i = 0; i < 5000; i++) {
        root_step(&world);
        for (node_id at = 1; at <= 5; at++) {
            struct leaderless_replica *replica =
                loose_node(at) != NULL ? groups_leaderless(loose_node(at)->groups, loose_shard())
                                       : NULL;
            if (replica != NULL && cluster_shard_is_moving(shard_now())) {
                const struct leaderless_message old = {.kind = LEADERLESS_MSG_REPORT,
                                                       .map_version = shard_now()->changed - 1,
                                                       .applied = replica->core.applied};
                life_driver_reported(replica, replicas.nodes[1], &old);
            }
        }
    }
    EXPECT(!cluster_members_same(&shard_now()->replicas, &shard_now()->target));
    root_start(&world, replicas.nodes[1]);
    root_start(&world, replicas.nodes[2]);
    loose_settle();
    EXPECT(cluster_members_have(&shard_now()->replicas, other));
    loose_close();
}

/* What a node has to say to another and has not sent yet. */
static size_t said(node_id from, node_id to)
{
    return buf_size(&links_peer(loose_node(from)->links, to)->leaderless->said);
}

TEST(a_state_is_given_under_the_map_by_which_it_is_asked_for)
{
    loose_open(3, 3, 1);
    uint8_t since[LEADERLESS_SINCE_SIZE_MAX];
    struct leaderless_message question = {.kind = LEADERLESS_MSG_FETCH,
                                          .asks = true,
                                          .since =
                                              leaderless_since_encode(&(struct vector){0}, since)};
    question.map_version = loose_node(1)->ctx->view.map->version + 1;
    struct leaderless_replica *replica = groups_leaderless(loose_node(1)->groups, loose_shard());
    transfer_asked(replica, 2, &question);
    EXPECT(list_is_empty(&replica->senders));
    question.map_version--;
    transfer_asked(replica, 2, &question);
    EXPECT(!list_is_empty(&replica->senders));
    loose_close();
}

/* As if `from` had said so just now. */
static void receive(struct leaderless_shards *shards,
                    node_id from,
                    const struct leaderless_message *message)
{
    uint8_t bytes[16 + LEADERLESS_MESSAGE_HEAD_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    write_u64(&w, 0);
    write_u32(&w, 0);
    write_u32(&w, loose_shard());
    leaderless_message_encode(message, &w);
    struct writer size = writer_of(bytes + 8, 4);
    write_u32(&size, (uint32_t)(writer_size(&w) - 16));
    struct reader r = reader_of(bytes_of(bytes, writer_size(&w)));
    leaderless_shards_receive(shards, from, &r);
}

TEST(nothing_is_taken_from_who_has_left)
{
    loose_open(4, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "x");
    const struct cluster_members replicas = shard_now()->replicas;
    struct leaderless_replica *replica =
        groups_leaderless(loose_node(replicas.nodes[0])->groups, loose_shard());
    const node_id stranger = outsider();
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_RANGE,
        .map_version = replica->ctx->view.map->version,
        .range = {.origin = stranger, .until = replica->core.applied.entries[0].hlc}};
    receive(replica->shards, replicas.nodes[1], &message);
    EXPECT(vector_time(&replica->core.applied, stranger) == 0);
    EXPECT(vector_place(&replica->core.applied, stranger) == replica->core.applied.count);
    loose_close();
}

/* The node that has begun a replica and has not got it all yet; NODE_NONE when there is none. */
static node_id who_is_new(void)
{
    for (node_id at = 1; at <= world.count; at++) {
        const struct leaderless_replica *replica =
            groups_leaderless(loose_node(at)->groups, loose_shard());
        if (replica != NULL && !leaderless_has_state(replica)) {
            return at;
        }
    }
    return NODE_NONE;
}

/* Its own writes would be in its V from the first day, and what it lacks would count as deleted. */
TEST(a_new_replica_says_that_it_has_had_nothing)
{
    static struct origin_operation operations[1];
    loose_open(4, 1, 1);
    const node_id from = shard_now()->replicas.nodes[0];
    ask_for_replicas(4);
    while (who_is_new() == NODE_NONE) {
        root_step(&world);
    }
    const node_id new = who_is_new();
    const struct leaderless_message question = {
        .kind = LEADERLESS_MSG_ASK, .number = 1, .key = bytes_of_text("k")};
    const size_t before = said(new, from);
    struct leaderless_replica *replica = groups_leaderless(loose_node(new)->groups, loose_shard());
    replica->core.applied.entries[0].hlc = 7;
    receive(replica->shards, from, &question);
    struct reader r =
        reader_of(buf_bytes(&links_peer(replica->shards->links, from)->leaderless->said));
    (void)read_bytes(&r, before);
    const size_t size = read_u32(&r);
    (void)read_u32(&r);
    struct leaderless_message answer_got;
    REQUIRE(leaderless_message_decode(read_bytes(&r, size), &answer_got, operations, 1) == Q_OK);
    EXPECT(answer_got.kind == LEADERLESS_MSG_ANSWER && answer_got.applied.count == 0);
    loose_close();
}

/* The map says that its replica goes; the log does not say that it has gone. */
TEST(who_dies_while_its_copy_goes_is_rid_of_it_all_the_same)
{
    node_id leaver = 1;
    loose_open(4, 3, 1);
    const struct cluster_members replicas = shard_now()->replicas;
    while (groups_replica(loose_node(leaver)->groups, CLUSTER_GROUP_ROOT) != NULL) {
        leaver++;
    }
    if (!cluster_members_have(&replicas, leaver)) {
        move_to((node_id[]){replicas.nodes[0], replicas.nodes[1], leaver});
        loose_settle();
    }
    world.places[leaver].disk_holds = true;
    change_state(leaver, CLUSTER_NODE_DRAINING);
    const struct leaderless_replica *replica =
        groups_leaderless(loose_node(leaver)->groups, loose_shard());
    for (int i = 0; i < PATIENCE_MS && replica->drained_ticket == 0; i++) {
        root_step(&world);
    }
    root_run_for(&world, 1000);
    REQUIRE(cluster_members_have(&shard_now()->abandoned, leaver)); /* Until its log says so. */
    world.places[leaver].disk_holds = false;
    for (int i = 0;
         i < PATIENCE_MS && wal_durable(loose_node(leaver)->ctx->wal) < replica->drained_ticket;
         i++) {
        root_step(&world);
    }
    world.places[leaver].disk_holds = true;
    for (int i = 0; i < PATIENCE_MS && node_leaderless_count(loose_node(leaver)->leaderless) > 0;
         i++) {
        root_step(&world);
    }
    REQUIRE(node_leaderless_count(loose_node(leaver)->leaderless) == 0);
    root_run_for(&world, 1000);
    world_crash(&world, leaver, SIZE_MAX);
    world.places[leaver].disk_holds = false;
    root_start(&world, leaver);
    root_run_for(&world, 3000);
    EXPECT(node_leaderless_count(loose_node(leaver)->leaderless) == 0);
    loose_close();
}

/* Two of them would go on for ever. */
TEST(who_has_nothing_answers_only_who_has_something)
{
    loose_open(4, 3, 1);
    const struct cluster_members replicas = shard_now()->replicas;
    const node_id other = outsider();
    struct leaderless_message report = {.kind = LEADERLESS_MSG_REPORT, .is_done = true};
    receive(loose_node(other)->leaderless, replicas.nodes[0], &report);
    EXPECT(said(other, replicas.nodes[0]) == 0);
    report.applied =
        groups_leaderless(loose_node(replicas.nodes[0])->groups, loose_shard())->core.applied;
    receive(loose_node(other)->leaderless, replicas.nodes[0], &report);
    EXPECT(said(other, replicas.nodes[0]) > 0);
    loose_close();
}

/* Nobody waits for ever for what a dead node had: that it is removed says that it will not come. */
TEST(a_dead_node_that_is_removed_is_given_up)
{
    loose_open(4, 3, 1);
    const struct cluster_shard *found = cluster_map_shard(root_map(&world), loose_shard());
    const node_id dead = found->replicas.nodes[found->replicas.nodes[0] == 1];
    loose_set(dead, LEVEL_ALL, "k", "kept");
    for (node_id at = 1; at <= 4; at++) {
        loose_node(at)->ctx->options.dead_after_ms = 1000;
    }
    world_crash(&world, dead, 0);
    root_run_for(&world, 1500);
    change_state(dead, CLUSTER_NODE_REMOVING);
    for (int i = 0; i < PATIENCE_MS && cluster_map_node(root_map(&world), dead) != NULL; i++) {
        root_step(&world);
    }
    EXPECT(cluster_map_node(root_map(&world), dead) == NULL);
    loose_settle();
    EXPECT(cluster_map_shard(root_map(&world), loose_shard())->replicas.count == 3);
    EXPECT(loose_holds(dead == 2 ? 3 : 2, LEVEL_QUORUM, "k", "kept"));
    loose_close();
}
