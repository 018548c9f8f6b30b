/* node/raft/log/append_batching: the appends of all shards leave together, and none waits for long.
 */
#include "base/os/heap.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/raft/log/group_commit.h"
#include "node/raft/replica.h"

#include <stdio.h>

#define LINGER_MS  3
#define WRITES_MAX 32

/* A node that leads two shards. Only the calls below deliver messages and move the time. */
struct scene {
    struct world world;
    node_id leader;
    node_id fast;
    node_id slow;
    const struct raft *shards[2];
    char keys[2][16]; /* One of each shard. */
    struct answer answers[WRITES_MAX];
    size_t answer_count;
};

static void find_shards(struct scene *scene)
{
    struct world *world = &scene->world;
    size_t found = 0;
    for (unsigned i = 0; found < 2; i++) {
        REQUIRE(i < 300);
        /* Of four shards on three nodes, one node leads two. */
        if (i % 100 == 0) {
            scene->leader++;
            found = 0;
        }
        struct answer answer = {0};
        (void)snprintf(scene->keys[found], sizeof scene->keys[found], "key%u", i);
        answer_set(world, scene->leader, &answer, scene->keys[found], "v");
        answer_wait(world, &answer);
        const struct raft *raft =
            node_raft(world->places[scene->leader].node->groups, answer.request.group);
        if (raft->role == RAFT_LEADER && (found == 0 || raft != scene->shards[0])) {
            scene->shards[found++] = raft;
        }
        answer_deinit(&answer);
    }
}

static void deliver(struct world *world, node_id from, node_id to)
{
    for (struct list *link = world->queue.next; link != &world->queue;) {
        struct world_message *message = LIST_ITEM(link, struct world_message, link);
        link = link->next;
        if (message->from == from && message->to == to) {
            list_remove(&message->link);
            node_receive(world->places[to].node, message->from_id, message->cluster_id,
                         bytes_of(message->body, message->size));
            heap_free(message);
        }
    }
}

/* Runs the node's turn, those in which it gathers writes, and its sync. */
static void run(struct scene *scene, node_id id)
{
    struct world_place *place = &scene->world.places[id];
    do {
        node_turn(place->node);
    } while (group_commit_is_on(place->node->groups));
    world_do_job(place);
}

/* The follower syncs and acknowledges what it was sent, and the leader has its turn. */
static void acknowledge(struct scene *scene, node_id follower)
{
    deliver(&scene->world, scene->leader, follower);
    run(scene, follower);
    deliver(&scene->world, follower, scene->leader);
    run(scene, scene->leader);
}

static void write_to(struct scene *scene, size_t shard)
{
    REQUIRE(scene->answer_count < WRITES_MAX);
    answer_set(&scene->world, scene->leader, &scene->answers[scene->answer_count++],
               scene->keys[shard], "v");
    run(scene, scene->leader);
}

static void wait_ms(struct scene *scene, uint64_t ms)
{
    scene->world.now_ms += ms;
    run(scene, scene->leader);
}

/* The entries of both shards that the follower has not been sent. */
static uint64_t unsent(const struct scene *scene, node_id follower)
{
    uint64_t count = 0;
    for (size_t i = 0; i < 2; i++) {
        const struct raft *raft = scene->shards[i];
        count += raft->log.last_index + 1 - raft_progress_of(raft, follower)->next_index;
    }
    return count;
}

static bool was_told_commit(const struct scene *scene, size_t shard, node_id follower)
{
    const struct raft *raft = scene->shards[shard];
    return raft_progress_of(raft, follower)->commit_sent == raft->log.last_index;
}

static uint64_t syncs_of(const struct scene *scene, node_id id)
{
    return wal_stats(node_wal(scene->world.places[id].node->ctx)).syncs;
}

static void open_idle(struct scene *scene)
{
    struct world *world = &scene->world;
    world_prepare(world, 3);
    world->options.linger_ms = LINGER_MS;
    world->options.shard_count = 4;
    for (node_id id = 1; id <= 3; id++) {
        world_start(world, id);
    }
    (void)world_settle(world);
    find_shards(scene);
    world_run_for(world, 200);
    scene->fast = world_other(world, scene->leader, NODE_NONE);
    scene->slow = world_other(world, scene->leader, scene->fast);
}

/* Both followers have just been sent an entry of each shard, and owe their acknowledgements. */
static void open_busy(struct scene *scene)
{
    open_idle(scene);
    write_to(scene, 0);
    write_to(scene, 1);
    REQUIRE(unsent(scene, scene->fast) == 0 && unsent(scene, scene->slow) == 0);
}

/* As open_busy, but everything is committed, and the slow follower is spare in both shards. */
static void open_with_spare(struct scene *scene)
{
    open_busy(scene);
    acknowledge(scene, scene->fast);
    acknowledge(scene, scene->slow);
}

static void close_scene(struct scene *scene)
{
    for (size_t i = 0; i < scene->answer_count; i++) {
        answer_wait(&scene->world, &scene->answers[i]);
        REQUIRE(answer_starts(&scene->answers[i], "OK"));
        answer_deinit(&scene->answers[i]);
    }
    world_close(&scene->world);
}

TEST(entries_of_all_shards_wait_for_an_acknowledgement_and_then_share_one_sync)
{
    static struct scene scene;
    open_busy(&scene);
    const uint64_t own_syncs = syncs_of(&scene, scene.leader);
    for (size_t i = 0; i < 6; i++) {
        write_to(&scene, i % 2);
    }
    EXPECT(unsent(&scene, scene.fast) == 6 && syncs_of(&scene, scene.leader) == own_syncs);
    acknowledge(&scene, scene.fast);
    EXPECT(unsent(&scene, scene.fast) == 0 && unsent(&scene, scene.slow) == 6);
    EXPECT(syncs_of(&scene, scene.leader) == own_syncs + 1);
    const uint64_t syncs = syncs_of(&scene, scene.fast);
    acknowledge(&scene, scene.fast);
    EXPECT(syncs_of(&scene, scene.fast) == syncs + 1);
    EXPECT(scene.answers[scene.answer_count - 1].count == 1);
    EXPECT(scene.answers[scene.answer_count - 2].count == 1);
    close_scene(&scene);
}

TEST(an_idle_shard_waits_while_the_peer_syncs_for_another_but_only_for_linger_ms)
{
    static struct scene scene;
    open_with_spare(&scene);
    write_to(&scene, 0);
    EXPECT(unsent(&scene, scene.fast) == 0);
    write_to(&scene, 1);
    EXPECT(unsent(&scene, scene.fast) == 1);
    const struct node *node = scene.world.places[scene.leader].node;
    EXPECT(node_next_deadline(node) <= scene.world.now_ms + LINGER_MS);
    wait_ms(&scene, LINGER_MS - 1);
    EXPECT(unsent(&scene, scene.fast) == 1);
    wait_ms(&scene, 1);
    EXPECT(unsent(&scene, scene.fast) == 0);
    close_scene(&scene);
}

TEST(a_commit_index_leaves_with_the_entries_of_another_shard_or_after_linger_ms)
{
    static struct scene scene;
    open_with_spare(&scene);
    EXPECT(!was_told_commit(&scene, 1, scene.fast));
    write_to(&scene, 0);
    EXPECT(was_told_commit(&scene, 1, scene.fast));
    acknowledge(&scene, scene.fast);
    EXPECT(!was_told_commit(&scene, 0, scene.fast));
    wait_ms(&scene, LINGER_MS);
    EXPECT(was_told_commit(&scene, 0, scene.fast));
    close_scene(&scene);
}

TEST(the_commit_of_a_lone_write_is_announced_at_once)
{
    static struct scene scene;
    open_idle(&scene);
    write_to(&scene, 0);
    acknowledge(&scene, scene.fast);
    EXPECT(was_told_commit(&scene, 0, scene.fast) && was_told_commit(&scene, 0, scene.slow));
    close_scene(&scene);
}

TEST(a_spare_peer_takes_over_when_the_fast_one_falls_silent)
{
    static struct scene scene;
    open_with_spare(&scene);
    write_to(&scene, 0);
    EXPECT(unsent(&scene, scene.slow) == 1);
    wait_ms(&scene, LINGER_MS);
    EXPECT(unsent(&scene, scene.slow) == 0);
    acknowledge(&scene, scene.slow);
    EXPECT(scene.answers[scene.answer_count - 1].count == 1);
    write_to(&scene, 0);
    EXPECT(unsent(&scene, scene.slow) == 0);
    close_scene(&scene);
}

TEST(a_spare_peer_waits_four_times_as_long_while_any_shard_commits)
{
    static struct scene scene;
    open_with_spare(&scene);
    for (uint64_t ms = 1; ms <= (uint64_t)4 * LINGER_MS; ms++) {
        scene.world.now_ms++;
        write_to(&scene, ms == 1 ? 1 : 0);
        EXPECT(unsent(&scene, scene.slow) == (ms < (uint64_t)4 * LINGER_MS ? ms : 0));
        acknowledge(&scene, scene.fast);
    }
    close_scene(&scene);
}
