/* Quiet groups: nodes listen for each other on their behalf, and what ends their quiet. */
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/raft/leadership.h"
#include "node/raft/replica.h"
#include "node/raft/stall_keepalive.h"

#define GROUPS 20
/* What struct node_options becomes of it: election_min_ms and three heartbeats. */
#define QUIET_AFTER 450

static struct world world;
static size_t frames; /* That left since it was last set to 0 ... */
static size_t signs;  /* ... and how many of them were nothing but a sign of life. */
static node_id deaf;  /* Nothing reaches it while it is set. */

static enum world_verdict count(struct world *ignored, const struct world_message *message)
{
    (void)ignored;
    frames++;
    signs += world_message_type(message) == PEER_ALIVE ? 1 : 0;
    return message->to == deaf ? WORLD_DROP : WORLD_PASS;
}

static const struct raft *raft_at(node_id id, group_id group)
{
    return node_raft(world.places[id].node->groups, group);
}

static group_id group_of_k(void)
{
    return node_group_of_key(world.places[1].node->ctx, 0, bytes_of_text("k"));
}

static size_t quiet_groups(node_id id)
{
    size_t quiet = 0;
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        quiet += raft_at(id, group)->quiet ? 1 : 0;
    }
    return quiet;
}

static bool all_are_quiet(void)
{
    for (node_id id = 1; id <= world.count; id++) {
        if (world.places[id].node != NULL && quiet_groups(id) < GROUPS) {
            return false;
        }
    }
    return true;
}

static void wait_for_quiet(void)
{
    for (int i = 0; i < 20000 && !all_are_quiet(); i++) {
        world_step(&world);
    }
    REQUIRE(all_are_quiet());
}

/* Three nodes with many groups, all quiet. */
static void open_quietly(void)
{
    world_prepare(&world, 3);
    world.options.shard_count = GROUPS;
    world.options.quiet_after_ms = 1; /* The least there is. */
    world.judge = count;
    deaf = NODE_NONE;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    wait_for_quiet();
}

static void set(node_id id, const char *key)
{
    struct answer answer = {0};
    answer_set(&world, id, &answer, key, "v");
    answer_wait(&world, &answer);
    REQUIRE(answer.item.kind != REPLY_ERROR);
    answer_deinit(&answer);
}

static uint64_t sum_of_terms(void)
{
    uint64_t sum = 0;
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        sum += raft_at(1, group)->hard.term;
    }
    return sum;
}

/* ---- what quiet costs ---- */

TEST(quiet_groups_cost_a_sign_of_life_between_their_nodes_and_nothing_else)
{
    open_quietly();
    world_run_for(&world, 1000);
    const uint64_t terms = sum_of_terms();
    frames = 0;
    signs = 0;
    world_run_for(&world, 10000);
    /* Six pairs, one each 100 ms; at most two thirds more when rhythms do not meet. Besides, each
     * node asks another one for its map each second, and is answered. */
    EXPECT(signs >= (size_t)6 * 60 && signs <= (size_t)6 * 150);
    EXPECT(frames - signs <= (size_t)3 * 2 * 11);
    EXPECT(all_are_quiet() && sum_of_terms() == terms);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(timer_heap_next_ms(&world.places[id].node->groups->timers) == UINT64_MAX);
    }
    world_close(&world);
}

TEST(without_the_setting_no_group_is_quiet_and_nobody_gives_signs)
{
    world_prepare(&world, 3);
    world.options.shard_count = GROUPS;
    world.judge = count;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 5000);
    signs = 0;
    for (int i = 0; i < 2000; i++) {
        world_step(&world);
        EXPECT(quiet_groups(1) + quiet_groups(2) + quiet_groups(3) == 0);
    }
    EXPECT(signs == 0);
    EXPECT(liveness_deadline(world.places[1].node->groups) == UINT64_MAX);
    world_close(&world);
}

TEST(the_pause_before_quiet_is_never_too_short_to_be_a_proof)
{
    open_quietly();
    EXPECT(raft_at(1, GROUP_FIRST)->config.quiet_after_ms == QUIET_AFTER);
    struct node *node = world.places[1].node;
    node->ctx->options.quiet_after_ms = QUIET_AFTER + 1;
    EXPECT(liveness_quiet_after_ms(node->ctx) == QUIET_AFTER + 1);
    node->ctx->options.quiet_after_ms = QUIET_AFTER;
    EXPECT(liveness_quiet_after_ms(node->ctx) == QUIET_AFTER);
    node->ctx->options.quiet_after_ms = 0;
    EXPECT(liveness_quiet_after_ms(node->ctx) == 0);
    world_close(&world);
}

/* ---- what ends it ---- */

TEST(a_write_wakes_its_group_alone_and_is_done_at_once)
{
    open_quietly();
    const uint64_t terms = sum_of_terms();
    const group_id group = group_of_k();
    const uint64_t before_ms = world.now_ms;
    set(1, "k");
    EXPECT(world.now_ms - before_ms < 30); /* There and back, and no timer. */
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(quiet_groups(id) >= GROUPS - 1);
        EXPECT(raft_at(id, group)->role != RAFT_LEADER || !raft_at(id, group)->quiet);
    }
    wait_for_quiet();
    EXPECT(sum_of_terms() == terms);
    world_close(&world);
}

TEST(a_linearizable_read_wakes_its_group_and_needs_a_majority)
{
    open_quietly();
    set(1, "k");
    wait_for_quiet();
    const group_id group = group_of_k();
    const node_id leader = raft_at(1, group)->leader;
    struct answer answer = {0};
    answer_get(&world, leader, &answer, "k");
    EXPECT(answer.count == 0); /* Not without a round. */
    answer_wait(&world, &answer);
    EXPECT(answer.item.kind == REPLY_BULK);
    wait_for_quiet();
    world_cut(&world, leader, world_other(&world, leader, NODE_NONE), true);
    world_cut(&world, leader, world_other(&world, leader, world_other(&world, leader, NODE_NONE)),
              true);
    answer.count = 0;
    answer_get(&world, leader, &answer, "k");
    world_run_for(&world, 200);
    EXPECT(answer.count == 0);
    world_run_for(&world, 6000);
    EXPECT(answer_starts(&answer, "CLUSTERDOWN"));
    answer_deinit(&answer);
    world_close(&world);
}

/* As many groups as possible are led by one node, which dies: all have a new leader in the time
 * that an election takes without quiet. */
TEST(when_a_node_falls_silent_the_groups_it_led_elect_at_once_and_not_all_together)
{
    open_quietly();
    const node_id dead = raft_at(1, GROUP_FIRST)->leader;
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        node_transfer(world.places[raft_at(1, group)->leader].node->groups, group, dead);
    }
    world_run_for(&world, 200);
    wait_for_quiet();
    const node_id other = world_other(&world, dead, NODE_NONE);
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        REQUIRE(raft_at(other, group)->leader == dead);
    }
    world_crash(&world, dead, 0);
    uint64_t first_ms = 0;
    uint64_t last_ms = 0;
    size_t led = 0;
    const uint64_t died_ms = world.now_ms;
    for (int i = 0; i < 3000 && led < GROUPS; i++) {
        world_step(&world);
        size_t now_led = 0;
        for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
            const node_id leader = raft_at(other, group)->leader;
            now_led += leader != NODE_NONE && leader != dead ? 1 : 0;
        }
        first_ms = led == 0 && now_led > 0 ? world.now_ms : first_ms;
        last_ms = world.now_ms;
        led = now_led;
    }
    EXPECT(led == GROUPS);
    /* Drawn from 300 to 600 ms after the last sign of life; votes may split once or twice. */
    EXPECT(first_ms >= died_ms + 150 && first_ms <= died_ms + 600);
    EXPECT(last_ms <= died_ms + 2000);
    EXPECT(last_ms - first_ms >= 30);
    set(other, "k");
    world_close(&world);
}

TEST(a_leader_is_woken_when_a_follower_falls_silent_and_is_quiet_again_when_it_is_back)
{
    open_quietly();
    const uint64_t terms = sum_of_terms();
    world_crash(&world, 3, 0);
    world_run_for(&world, 5000);
    /* A follower cannot confirm that it holds everything: nobody is quiet. */
    EXPECT(quiet_groups(1) + quiet_groups(2) == 0);
    world_start(&world, 3);
    wait_for_quiet();
    EXPECT(sum_of_terms() >= terms);
    set(3, "k");
    world_close(&world);
}

TEST(a_node_that_comes_back_at_once_is_a_new_process_and_wakes_what_rests_on_it)
{
    open_quietly();
    world_crash(&world, 1, 0);
    world_start(&world, 1);
    for (int i = 0; i < 1000 && quiet_groups(2) == GROUPS; i++) {
        world_step(&world);
    }
    EXPECT(quiet_groups(2) < GROUPS);
    wait_for_quiet();
    set(1, "k");
    set(2, "k");
    world_close(&world);
}

/* It hears nobody, but is heard: it must not depose anybody, and nobody stays quiet towards it. */
TEST(a_node_that_hears_nobody_wakes_its_groups_and_changes_no_leader)
{
    open_quietly();
    const node_id leader = raft_at(1, GROUP_FIRST)->leader;
    deaf = world_other(&world, leader, NODE_NONE);
    const raft_term term = raft_at(leader, GROUP_FIRST)->hard.term;
    world_run_for(&world, 3000);
    EXPECT(!raft_at(deaf, GROUP_FIRST)->quiet);
    EXPECT(raft_at(leader, GROUP_FIRST)->role == RAFT_LEADER);
    EXPECT(raft_at(leader, GROUP_FIRST)->hard.term == term);
    deaf = NODE_NONE;
    wait_for_quiet();
    EXPECT(raft_at(leader, GROUP_FIRST)->role == RAFT_LEADER);
    world_close(&world);
}

/* ---- local reads ---- */

static void get_local(node_id id, struct answer *answer, uint64_t max_stale_ms)
{
    const struct bytes key = bytes_of_text("k");
    answer_ask(&world, id, answer,
               (struct request){.op = OP_GET,
                                .level = LEVEL_LOCAL,
                                .max_stale_ms = max_stale_ms,
                                .args = &key,
                                .arg_count = 1},
               1000);
}

TEST(a_local_read_that_may_not_be_old_asks_the_leader_of_a_quiet_group)
{
    open_quietly();
    set(1, "k");
    wait_for_quiet();
    world_run_for(&world, 5000);
    const group_id group = group_of_k();
    const node_id leader = raft_at(1, group)->leader;
    const node_id follower = world_other(&world, leader, NODE_NONE);
    const struct replica *replica = groups_replica(world.places[follower].node->groups, group);
    EXPECT(replica_age_ms(replica) >= 5000); /* It claims no more than it knows. */
    struct answer answer = {0};
    get_local(follower, &answer, 0);
    EXPECT(answer.count == 1 && answer.item.kind == REPLY_BULK); /* Any age will do. */
    answer.count = 0;
    get_local(follower, &answer, 1000);
    EXPECT(answer.count == 0);
    answer_wait(&world, &answer);
    EXPECT(answer.item.kind == REPLY_BULK);
    EXPECT(!raft_at(leader, group)->quiet);
    world_run_for(&world, 100);
    answer.count = 0;
    get_local(follower, &answer, 1000); /* It was woken, too, and knows again. */
    EXPECT(answer.count == 1 && answer.item.kind == REPLY_BULK);
    wait_for_quiet();
    world_run_for(&world, 5000);
    answer.count = 0;
    get_local(leader, &answer, 1000);
    EXPECT(answer.count == 0);
    answer_wait(&world, &answer);
    EXPECT(answer.item.kind == REPLY_BULK);
    answer_deinit(&answer);
    world_close(&world);
}

/* ---- what must not wake it ---- */

TEST(checksums_of_a_group_that_is_not_written_to_let_it_be_quiet)
{
    world_prepare(&world, 3);
    world.options.shard_count = GROUPS;
    world.options.quiet_after_ms = 1;
    world.options.checksum_every_ms = 1000;
    world.judge = count;
    deaf = NODE_NONE;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    set(1, "k");
    world_run_for(&world, 30000);
    wait_for_quiet();
    uint64_t proposed = 0;
    for (node_id id = 1; id <= 3; id++) {
        proposed += world.places[id].node->ctx->counters.checksums_proposed;
    }
    EXPECT(proposed > 0);
    for (int i = 0; i < 20000; i++) {
        world_step(&world);
        EXPECT(all_are_quiet());
    }
    for (node_id id = 1; id <= 3; id++) {
        proposed -= world.places[id].node->ctx->counters.checksums_proposed;
    }
    EXPECT(proposed == 0);
    world_close(&world);
}

TEST(long_work_on_every_node_wakes_no_quiet_group)
{
    open_quietly();
    world.now_ms += 2000;
    for (node_id id = 1; id <= 3; id++) {
        stall_extend_timeouts(world.places[id].node->groups);
    }
    for (int i = 0; i < 1000; i++) {
        world_step(&world);
        EXPECT(all_are_quiet());
    }
    world_close(&world);
}

TEST(repeated_long_work_on_the_survivors_does_not_hide_a_dead_leader)
{
    open_quietly();
    const node_id dead = raft_at(1, GROUP_FIRST)->leader;
    world_crash(&world, dead, 0);
    for (int i = 0; i < 40; i++) {
        world_run_for(&world, 100);
        for (node_id id = 1; id <= 3; id++) {
            if (id != dead) {
                stall_extend_timeouts(world.places[id].node->groups);
            }
        }
    }
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        const node_id leader = raft_at(world_other(&world, dead, NODE_NONE), group)->leader;
        EXPECT(leader != NODE_NONE && leader != dead);
    }
    world_close(&world);
}

TEST(a_quiet_leader_can_resign_although_its_followers_have_not_replied_for_long)
{
    open_quietly();
    const node_id leader = raft_at(1, GROUP_FIRST)->leader;
    struct groups *groups = world.places[leader].node->groups;
    struct raft *raft = &groups_replica(groups, GROUP_FIRST)->raft;
    for (size_t i = 0; i < raft->progress_count; i++) {
        raft->progress[i].recently_active = false; /* As after a CheckQuorum just before. */
    }
    world_run_for(&world, 2000);
    REQUIRE(raft->quiet);
    node_resign(groups);
    world_run_for(&world, 100);
    EXPECT(raft->leader != leader && raft->leader != NODE_NONE);
    world_close(&world);
}

/* Only a connected peer counts as stopping. */
static void open_connected(void)
{
    open_quietly();
    for (node_id id = 1; id <= 3; id++) {
        node_peer_changed(world.places[id].node, id % 3 + 1, true);
        node_peer_changed(world.places[id].node, (id + 1) % 3 + 1, true);
    }
    world_run_for(&world, 100);
}

static size_t groups_led_by(node_id id)
{
    size_t count = 0;
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        count += raft_at(id, group)->role == RAFT_LEADER ? 1 : 0;
    }
    return count;
}

/* Runs the world while the node is stopping. Returns the most groups that it led at a time. */
static size_t stop_for(node_id id, int ms)
{
    size_t most = 0;
    for (int i = 0; i < ms / 10; i++) {
        most = groups_led_by(id) > most ? groups_led_by(id) : most;
        node_prepare_stop(world.places[id].node);
        world_run_for(&world, 10);
    }
    return most;
}

TEST(a_stopping_node_gets_no_leadership_by_a_transfer)
{
    open_connected();
    REQUIRE(stop_for(1, 300) > 0 && groups_led_by(1) == 0);
    for (group_id group = GROUP_FIRST; group < GROUP_FIRST + GROUPS; group++) {
        node_transfer(world.places[2].node->groups, group, 1);
    }
    node_resign(world.places[3].node->groups);
    EXPECT(stop_for(1, 10000) == 0); /* That outlasts the return of leaders to their places. */
    EXPECT(groups_led_by(2) + groups_led_by(3) == GROUPS);
    world_close(&world);
}

TEST(a_stopping_node_votes_but_stands_for_no_election)
{
    open_connected();
    (void)stop_for(1, 300);
    REQUIRE(groups_led_by(2) > 0);
    world_crash(&world, 2, 0);
    EXPECT(stop_for(1, 5000) == 0 && groups_led_by(3) == GROUPS);
    world_close(&world);
}

TEST(a_stopping_node_passes_on_a_leadership_that_was_already_on_its_way)
{
    open_connected();
    node_resign(world.places[2].node->groups);
    node_resign(world.places[3].node->groups);
    (void)stop_for(1, 300);
    EXPECT(groups_led_by(1) == 0 && groups_led_by(2) + groups_led_by(3) == GROUPS);
    world_close(&world);
}

TEST(leaders_stay_when_all_nodes_stop)
{
    open_connected();
    for (int i = 0; i < 30; i++) {
        for (node_id id = 1; id <= 3; id++) {
            node_prepare_stop(world.places[id].node);
        }
        world_run_for(&world, 10);
    }
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(!node_is_resigning(world.places[id].node->groups));
    }
    EXPECT(groups_led_by(1) + groups_led_by(2) + groups_led_by(3) == GROUPS);
    world_close(&world);
}

TEST(a_node_is_resigning_until_each_group_has_a_new_leader_or_its_transfer_has_timed_out)
{
    for (int is_cut = 0; is_cut <= 1; is_cut++) {
        open_quietly();
        const group_id last = GROUP_FIRST + GROUPS - 1;
        const node_id leader = raft_at(1, last)->leader;
        struct groups *groups = world.places[leader].node->groups;
        EXPECT(!node_is_resigning(groups));
        node_resign(groups);
        deaf = is_cut ? raft_at(leader, last)->transfer_target : NODE_NONE;
        EXPECT(node_is_resigning(groups));
        for (int i = 0; i < 5000 && node_is_resigning(groups); i++) {
            world_step(&world);
        }
        const node_id next = raft_at(leader, last)->leader;
        EXPECT(!node_is_resigning(groups) && next != NODE_NONE && (next == leader) == is_cut);
        world_close(&world);
    }
}
