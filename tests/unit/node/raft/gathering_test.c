/* A leader holds its next append while the clients that it has just answered come back. */
#include "node/raft/gathering.h"
#include "unit/node/router/caller.h"

#define FIRST 5

struct scene {
    struct world world;
    struct caller first;
    struct caller late;
    struct node *node;
    const struct raft *raft;
};

/* The leader has committed `count` writes and not applied them yet; one more write waits. */
static void open_scene(struct scene *scene, size_t count)
{
    struct world *world = &scene->world;
    world_prepare(world, 3);
    world->options.linger_ms = 3;
    for (node_id id = 1; id <= 3; id++) {
        world_start(world, id);
    }
    const node_id leader = world_settle(world);
    world_run_for(world, 200);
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

TEST(few_clients_do_not_wait)
{
    static struct scene scene;
    open_scene(&scene, 2);
    EXPECT(!turn_holds(&scene));
    close_scene(&scene);
}

TEST_MAIN(CASE(an_append_waits_while_each_turn_brings_writes_and_never_sleeps),
          CASE(a_steady_stream_of_writes_does_not_hold_it_for_long),
          CASE(few_clients_do_not_wait))
