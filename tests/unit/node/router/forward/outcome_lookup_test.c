/* Writes whose answers were lost are completed exactly once, in order, with their replies. */
#include "base/os/heap.h"
#include "harness/root_world.h"
#include "node/context/payload.h"
#include "node/raft/apply/reply_cache.h"
#include "unit/node/router/caller.h"

#include <stdio.h>

static struct world world;
static struct world_message *kept;

static enum world_verdict lose_replies(struct world *unused, const struct world_message *message)
{
    (void)unused;
    return world_message_type(message) == PEER_FORWARD_REPLY ? WORLD_DROP : WORLD_PASS;
}

static enum world_verdict keep_one_write(struct world *unused, const struct world_message *message)
{
    (void)unused;
    if (kept != NULL || world_message_type(message) != PEER_FORWARD_ORDERED) {
        return WORLD_PASS;
    }
    kept = heap_alloc_raw(sizeof *kept + message->size);
    memcpy(kept, message, sizeof *message + message->size);
    return WORLD_DROP;
}

/* The leader commits two writes without being heard, and never gets two more. */
static void send_four(struct caller *caller, node_id leader)
{
    REQUIRE(node_says(&world, caller->node, "RPUSH list a", "1"));
    world.judge = lose_replies;
    caller_send(caller, "RPUSH list b");
    caller_send(caller, "LPOP list");
    world_run_for(&world, 20);
    world.judge = NULL;
    isolate(&world, leader, true);
    caller_send(caller, "RPUSH list c");
    caller_send(caller, "RPUSH list d");
}

static bool has_four_replies(struct caller *caller)
{
    return answer_says(&world, &caller->answers[0], "2") &&
           answer_says(&world, &caller->answers[1], "a") &&
           answer_says(&world, &caller->answers[2], "2") &&
           answer_says(&world, &caller->answers[3], "3") &&
           caller->answers[0].request.version.hlc < caller->answers[1].request.version.hlc &&
           node_says(&world, caller->node, "LRANGE list 0 -1", "b c d");
}

TEST(a_pipeline_survives_a_leader_that_dies_or_falls_silent)
{
    for (int round = 0; round < 4; round++) {
        const bool has_replica = round % 2 == 0;
        const node_id leader = open_one_shard(&world, has_replica ? 3 : 5);
        struct caller caller = {.world = &world, .node = node_beside(&world, leader, has_replica)};
        send_four(&caller, leader);
        if (round < 2) {
            world_crash(&world, leader, 0);
        }
        EXPECT(has_four_replies(&caller));
        caller_close(&caller);
        world_close(&world);
    }
}

TEST(a_broken_connection_to_a_leader_that_stays_loses_no_reply)
{
    const node_id leader = open_one_shard(&world, 3);
    const raft_term term = shard_at(&world, leader)->raft.hard.term;
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
    send_four(&caller, leader);
    world_run_for(&world, 5);
    node_peer_changed(world.places[caller.node].node, leader, false);
    isolate(&world, leader, false);
    node_peer_changed(world.places[caller.node].node, leader, true);
    EXPECT(has_four_replies(&caller));
    EXPECT(shard_at(&world, leader)->raft.hard.term == term);
    caller_close(&caller);
    world_close(&world);
}

static enum world_verdict keep_and_deliver_late(struct world *same,
                                                const struct world_message *message)
{
    /* The answer to OP_RESOLVE is on its way: the first attempt arrives before the second. */
    if (kept != NULL && world_message_type(message) == PEER_FORWARD_REPLY) {
        world_post(same, kept, same->now_ms + 1);
        same->judge = NULL;
    }
    return keep_one_write(same, message);
}

TEST(a_delayed_write_cannot_land_after_it_was_found_absent)
{
    const node_id leader = open_one_shard(&world, 3);
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
    world.judge = keep_and_deliver_late;
    EXPECT(answer_says(&world, caller_send(&caller, "INCR n"), "1"));
    EXPECT(kept != NULL && world.judge == NULL);
    EXPECT(node_says(&world, leader, "GET n", "1"));
    heap_free(kept);
    kept = NULL;
    caller_close(&caller);
    world_close(&world);
}

TEST(a_deposed_leader_repeats_the_writes_that_only_it_had)
{
    const node_id leader = open_one_shard(&world, 3);
    struct caller caller = {.world = &world, .node = leader};
    isolate(&world, leader, true);
    for (int i = 0; i < 6; i++) {
        caller_send(&caller, "INCR n");
    }
    world_run_for(&world, 1500);
    isolate(&world, leader, false);
    EXPECT(answer_says(&world, &caller.answers[0], "1"));
    EXPECT(answer_says(&world, &caller.answers[5], "6"));
    caller_close(&caller);
    world_close(&world);
}

static void forget_replies_except_at(node_id spared)
{
    for (node_id id = 1; id <= world.count; id++) {
        if (id != spared && world.places[id].node != NULL && shard_at(&world, id) != NULL) {
            reply_cache_clear(shard_at(&world, id));
        }
    }
}

TEST(a_leader_that_cannot_tell_says_so_and_nothing_is_repeated)
{
    for (int has_replica = 0; has_replica <= 1; has_replica++) {
        const node_id leader = open_one_shard(&world, 5);
        struct caller caller = {.world = &world, .node = node_beside(&world, leader, has_replica)};
        EXPECT(answer_says(&world, caller_send(&caller, "INCR n"), "1"));
        world.judge = lose_replies;
        const struct answer *lost = caller_send(&caller, "INCR n");
        world_run_for(&world, 100);
        world.judge = NULL;
        forget_replies_except_at(caller.node);
        /* A replica at the client's node still knows. */
        EXPECT(answer_says(&world, lost, has_replica ? "2" : "OUTCOMEUNKNOWN"));
        EXPECT(node_says(&world, leader, "GET n", "2"));
        caller_close(&caller);
        world_close(&world);
    }
}

static node_id lagging;

static enum world_verdict lose_replies_and_lag(struct world *same,
                                               const struct world_message *message)
{
    const bool has_entries = world_message_type(message) == PEER_RAFT && message->to == lagging;
    return has_entries ? WORLD_DROP : lose_replies(same, message);
}

static enum world_verdict only_lag(struct world *unused, const struct world_message *message)
{
    (void)unused;
    return world_message_type(message) == PEER_RAFT && message->to == lagging ? WORLD_DROP
                                                                              : WORLD_PASS;
}

/* Leaves in the replica's memory what an earlier attempt would, had it met a reshard. */
static void remember_earlier_attempt(struct replica *replica, const struct node_request *write)
{
    struct buf reply = {0};
    reply_redirect(&reply, (struct reply_redirect){.job = 1});
    const struct raft_entry entry = {.kind = RAFT_ENTRY_COMMAND,
                                     .hlc = write->of_forward.after + 1,
                                     .payload = payload_bytes(write->payload)};
    reply_cache_note(replica, replica->reply_cache.last + 1, &entry, 0, buf_bytes(&reply));
    replica->reply_cache.last--;
    buf_deinit(&reply);
}

TEST(a_replica_that_has_only_an_earlier_attempt_does_not_make_a_write_run_twice)
{
    const node_id leader = open_one_shard(&world, 3);
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
    EXPECT(answer_says(&world, caller_send(&caller, "INCR n"), "1"));
    world_run_for(&world, 100);
    lagging = caller.node;
    world.judge = lose_replies_and_lag;
    const struct answer *lost = caller_send(&caller, "INCR n");
    world_run_for(&world, 20);
    remember_earlier_attempt(shard_at(&world, caller.node), &lost->request);
    forget_replies_except_at(caller.node);
    world.judge = only_lag;
    world_run_for(&world, world.options.election_max_ms);
    EXPECT(lost->request.state == REQUEST_RESOLVING && lost->request.of_forward.resolved != 0);
    world.judge = NULL;
    EXPECT(answer_says(&world, lost, "2"));
    EXPECT(node_says(&world, leader, "GET n", "2"));
    caller_close(&caller);
    world_close(&world);
}

static enum world_verdict lose_all_answers(struct world *unused,
                                           const struct world_message *message)
{
    (void)unused;
    const enum peer_message_type type = world_message_type(message);
    const bool is_answer =
        type == PEER_FORWARD_REPLY || type == PEER_OUTCOMES || world_message_finds_losses(message);
    return is_answer && message->to == lagging ? WORLD_DROP : WORLD_PASS;
}

/* A node that has no replica of the shard, and a key of that shard. */
static node_id find_outsider(group_id group, char *command, size_t size)
{
    node_id id = 1;
    while (groups_replica(world.places[id].node->groups, group) != NULL) {
        id++;
    }
    const struct node *node = world.places[id].node;
    for (int i = 0;
         i == 0 || view_group_of_key(&node->ctx->view, node->ctx->view.map->keyspaces[0].id,
                                     bytes_of_text(command + strlen("INCR "))) != group;
         i++) {
        (void)snprintf(command, size, "INCR k%d", i);
    }
    return id;
}

TEST(the_former_replicas_of_a_removed_shard_tell_what_became_of_a_write)
{
    world_prepare(&world, 5);
    world.options.replication = 3;
    world.options.shard_count = 2;
    world.options.request_timeout_ms = 15000;
    world.dials = true;
    root_open(&world);
    world_run_for(&world, 2000);
    char command[32];
    struct caller caller = {.world = &world,
                            .node = find_outsider(GROUP_FIRST + 1, command, sizeof command)};
    EXPECT(answer_says(&world, caller_send(&caller, command), "1"));
    lagging = caller.node;
    world.judge = lose_all_answers;
    const struct answer *lost = caller_send(&caller, command);
    world_run_for(&world, 20);
    struct cluster_command reshard = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = root_map(&world)->keyspaces[0].changed,
                                      .keyspace = root_map(&world)->keyspaces[0]};
    reshard.keyspace.shard_count = 1;
    REQUIRE(root_change(&world, root_leader(&world), &reshard) == Q_OK);
    world_run_for(&world, 6000);
    REQUIRE(node_map(world.places[caller.node].node->ctx)->shard_count == 1 && lost->count == 0);
    world.judge = NULL;
    EXPECT(answer_says(&world, lost, "2"));
    EXPECT(answer_says(&world, caller_send(&caller, command), "3"));
    caller_close(&caller);
    world_close(&world);
}

static enum world_verdict lose_writes_and_answers(struct world *same,
                                                  const struct world_message *message)
{
    const bool is_write = world_message_type(message) == PEER_FORWARD_ORDERED;
    return is_write && message->from == lagging ? WORLD_DROP : lose_all_answers(same, message);
}

static void move_sole_replica(node_id from, node_id to)
{
    const struct cluster_command move = root_target(&world, GROUP_FIRST, &to, 1);
    REQUIRE(root_change(&world, root_leader(&world), &move) == Q_OK);
    for (int i = 0; shard_at(&world, from) != NULL; i++) {
        REQUIRE(i < 5000);
        world_step(&world);
    }
}

TEST(a_write_is_resolved_after_all_replicas_of_its_time_have_moved_away)
{
    for (int round = 0; round < 4; round++) {
        world_prepare(&world, 3);
        world.options.replication = 1;
        world.options.request_timeout_ms = 15000;
        world.dials = true;
        root_open(&world);
        world_run_for(&world, 2000);
        const node_id first = world_leader(&world);
        struct caller caller = {.world = &world, .node = node_beside(&world, first, false)};
        const node_id second = world_other(&world, first, caller.node);
        EXPECT(answer_says(&world, caller_send(&caller, "INCR n"), "1"));
        lagging = caller.node;
        world.judge = round % 2 == 0 ? lose_all_answers : lose_writes_and_answers;
        const struct answer *lost = caller_send(&caller, "INCR n");
        EXPECT(node_says(&world, first, "SET later 1", "OK"));
        move_sole_replica(first, second);
        if (round >= 2) {
            move_sole_replica(second, first);
        }
        REQUIRE(lost->count == 0);
        world.judge = NULL;
        EXPECT(answer_says(&world, lost, "2"));
        EXPECT(node_says(&world, first, "GET n", "2"));
        caller_close(&caller);
        world_close(&world);
    }
}

TEST(without_a_leader_the_outcome_is_unknown_at_the_deadline)
{
    const node_id leader = open_one_shard(&world, 3);
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
    const uint64_t began_ms = world.now_ms;
    const struct answer *answer = caller_send(&caller, "INCR n");
    world_crash(&world, world_other(&world, leader, caller.node), 0);
    world_crash(&world, leader, 0);
    EXPECT(answer_says(&world, answer, "OUTCOMEUNKNOWN"));
    EXPECT(world.now_ms >= began_ms + world.options.request_timeout_ms);
    caller_close(&caller);
    world_close(&world);
}

TEST(a_read_at_a_node_without_a_replica_outlasts_a_silent_leader)
{
    const node_id leader = open_one_shard(&world, 5);
    const node_id outside = node_beside(&world, leader, false);
    EXPECT(node_says(&world, outside, "GET ready", "1"));
    isolate(&world, leader, true);
    EXPECT(node_says(&world, outside, "GET ready", "1"));
    world_close(&world);
}

TEST(remembered_replies_are_bounded_in_size_and_age)
{
    const node_id leader = open_one_shard(&world, 3);
    struct replica *replica = shard_at(&world, leader);
    const size_t size = (size_t)512 * 1024;
    uint8_t *value = heap_alloc(size);
    const struct bytes args[] = {bytes_of_text("large"), bytes_of(value, size)};
    struct caller caller = {.world = &world, .node = leader};
    struct answer *answer = &caller.answers[caller.count++];
    answer->request.pipeline = &caller.pipeline;
    answer_ask(&world, leader, answer, (struct request){.op = OP_SET, .args = args, .arg_count = 2},
               0);
    answer_wait(&world, answer);
    for (size_t i = 0; i < REPLY_CACHE_BYTES_MAX / size + 4; i++) {
        answer_ask(&world, leader, answer,
                   (struct request){.op = OP_GETEX, .args = args, .arg_count = 1}, 0);
        answer_wait(&world, answer);
    }
    EXPECT(replica->reply_cache.bytes > REPLY_CACHE_BYTES_MAX / 2);
    EXPECT(replica->reply_cache.bytes <= REPLY_CACHE_BYTES_MAX);
    world_run_for(&world, (uint64_t)2 * world.options.request_timeout_ms + 1);
    EXPECT(node_says(&world, leader, "INCR n", "1"));
    EXPECT(replica->reply_cache.bytes < size);
    heap_free(value);
    caller_close(&caller);
    world_close(&world);
}
