/* A node holds its next append and sync while the clients that it has just answered come back. */
#include "node/raft/log/group_commit.h"
#include "unit/node/router/caller.h"

#define FIRST 5

struct scene {
    struct world world;
    struct caller first;
    struct caller late;
    struct node *node;
    const struct raft *raft;
};

/* Returns the leader. */
static node_id open_world(struct world *world, size_t count)
{
    world_prepare(world, count);
    world->options.linger_ms = 3;
    for (node_id id = 1; id <= count; id++) {
        world_start(world, id);
    }
    const node_id leader = world_settle(world);
    world_run_for(world, 200);
    return leader;
}

/* The leader has committed `count` writes and not applied them yet; one more write waits. */
static void open_scene(struct scene *scene, size_t count)
{
    struct world *world = &scene->world;
    const node_id leader = open_world(world, 3);
    scene->first = (struct caller){.world = world, .node = leader};
    scene->late = scene->first;
    scene->node = world->places[leader].node;
    scene->raft = &shard_at(world, leader)->raft;
    for (size_t i = 0; i < count; i++) {
        (void)caller_send(&scene->first, "INCR n");
    }
    const raft_index last = scene->raft->log.last_index;
    for (int i = 0; i < 100 && scene->raft->commit_index < last; i++) {
        world_turns(world);
        for (node_id id = 1; id <= 3; id++) {
            if (wal_in_flight(node_wal(world->places[id].node->ctx))) {
                world_do_job(&world->places[id]);
            }
        }
        world->now_ms++;
        world_deliver(world);
    }
    REQUIRE(scene->raft->commit_index == last && scene->raft->applied_index < last);
    (void)caller_send(&scene->late, "INCR n");
}

/* Runs one turn of the leader. True if entries stay unsaved, and so unsent. */
static bool turn_holds(struct scene *scene)
{
    node_turn(scene->node);
    return scene->raft->saving_index < scene->raft->log.last_index;
}

static void close_scene(struct scene *scene)
{
    caller_close(&scene->first);
    caller_close(&scene->late);
    world_close(&scene->world);
}

TEST(an_append_waits_while_each_turn_brings_writes_and_never_sleeps)
{
    static struct scene scene;
    open_scene(&scene, FIRST);
    EXPECT(turn_holds(&scene) && scene.first.answers[FIRST - 1].count == 1);
    EXPECT(node_next_deadline(scene.node) <= scene.world.now_ms);
    const struct answer *last = caller_send(&scene.late, "INCR n");
    EXPECT(turn_holds(&scene));
    EXPECT(!turn_holds(&scene));
    EXPECT(answer_says(&scene.world, last, "7"));
    close_scene(&scene);
}

TEST(a_steady_stream_of_writes_does_not_hold_it_for_long)
{
    static struct scene scene;
    open_scene(&scene, FIRST);
    EXPECT(turn_holds(&scene));
    (void)caller_send(&scene.late, "INCR n");
    scene.world.now_ms += 3;
    EXPECT(!turn_holds(&scene));
    close_scene(&scene);
}

TEST(a_lone_client_does_not_wait)
{
    static struct scene scene;
    open_scene(&scene, 1);
    EXPECT(!turn_holds(&scene));
    close_scene(&scene);
}

/* Sends the command from two clients of a follower, and stops before the turn that follows
 * their answers. */
static void ask_follower(struct scene *scene, const char *command)
{
    struct world *world = &scene->world;
    const node_id follower = world_other(world, open_world(world, 3), NODE_NONE);
    scene->first = (struct caller){.world = world, .node = follower};
    scene->late = scene->first;
    scene->node = world->places[follower].node;
    REQUIRE(answer_says(world, caller_send(&scene->first, "INCR n"), "1"));
    world_run_for(world, 20);
    const struct answer *one = caller_send(&scene->first, command);
    const struct answer *other = caller_send(&scene->late, command);
    for (int i = 0; i < 100 && one->count == 0; i++) {
        world_turns(world);
        world->now_ms++;
        world_deliver(world);
    }
    REQUIRE(one->count == 1 && other->count == 1);
}

TEST(answers_to_forwarded_writes_hold_the_log_while_more_writes_are_forwarded)
{
    static struct scene scene;
    ask_follower(&scene, "INCR n");
    struct wal *wal = node_wal(scene.node->ctx);
    struct replica *replica = shard_at(&scene.world, scene.first.node);
    (void)replica_save_state(replica, replica->raft.saved_hard);
    node_turn(scene.node);
    EXPECT(!wal_in_flight(wal) && node_next_deadline(scene.node) <= scene.world.now_ms);
    (void)caller_send(&scene.late, "INCR n");
    node_turn(scene.node);
    EXPECT(!wal_in_flight(wal));
    node_turn(scene.node);
    EXPECT(wal_in_flight(wal));
    close_scene(&scene);
}

TEST(answers_to_forwarded_reads_hold_nothing)
{
    static struct scene scene;
    ask_follower(&scene, "GET n");
    node_turn(scene.node);
    EXPECT(!group_commit_is_on(scene.node->groups));
    close_scene(&scene);
}

TEST(a_leader_without_followers_holds_nothing)
{
    static struct world world;
    struct caller caller = {.world = &world, .node = open_world(&world, 1)};
    struct node *node = world.places[caller.node].node;
    for (size_t i = 0; i < FIRST; i++) {
        (void)caller_send(&caller, "INCR n");
    }
    world_turns(&world);
    node_turn(node);
    EXPECT(caller.answers[FIRST - 1].count == 1 && !group_commit_is_on(node->groups));
    caller_close(&caller);
    world_close(&world);
}
