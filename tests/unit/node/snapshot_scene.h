/* A cluster in which one node needs a snapshot, for snapshot_test.c. */
#ifndef Q_TESTS_UNIT_NODE_SNAPSHOT_SCENE_H
#define Q_TESTS_UNIT_NODE_SNAPSHOT_SCENE_H

#include "base/os/heap.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "node/raft/snapshot/snapshot_private.h"

#define KEYS       100
#define VALUE_SIZE ((size_t)20 * 1024)

/* A cluster whose node `lagging` is down and cannot be caught up by the log. */
struct scene {
    struct world world;
    node_id leader;
    node_id lagging;
    node_id other;
    size_t last_chunk_count;
};

/* In the next scenes the node lags in group 0, whose snapshot has to overtake. */
static bool is_overtaking;

static inline group_id lagging_group(void)
{
    return is_overtaking ? CLUSTER_GROUP_ROOT : GROUP_FIRST;
}

static inline void write_keys(struct world *world, node_id at, int first, int count)
{
    struct answer answer = {0};
    char *value = heap_alloc_raw(VALUE_SIZE + 1);
    memset(value, 'v', VALUE_SIZE);
    value[VALUE_SIZE] = '\0';
    for (int i = first; i < first + count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        answer_set(world, at, &answer, key, value);
        answer_wait(world, &answer);
        REQUIRE(answer.item.kind == REPLY_STATUS);
    }
    heap_free(value);
    answer_deinit(&answer);
}

static inline void change_map(struct world *world, node_id at)
{
    const struct cluster_keyspace *keyspace = &root_map(world)->keyspaces[0];
    struct cluster_command alter = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
    alter.keyspace.value_size_max--;
    REQUIRE(root_change(world, at, &alter) == Q_OK);
}

/* Until then, no stream to the lagging node has its turn. */
static inline void hold_streams_until(struct scene *scene, uint64_t at_ms)
{
    for (node_id id = 1; id <= scene->world.count; id++) {
        const struct node *node = scene->world.places[id].node;
        if (node != NULL && id != scene->lagging) {
            links_peer(node->links, scene->lagging)->raft->stream_after_ms = at_ms;
        }
    }
}

/* Group 0 has so few chunks that they would all arrive in one step. So the last one is lost every
 * other time. */
static inline enum world_verdict delay_last_chunk(struct world *world,
                                                  const struct world_message *message)
{
    struct scene *scene = world->judge_context;
    if (world_message_type(message) != PEER_SNAPSHOT_CHUNK) {
        return WORLD_PASS;
    }
    struct reader r =
        reader_of(bytes_of(message->body + PEER_HEADER_SIZE, message->size - PEER_HEADER_SIZE));
    struct snapshot_chunk chunk;
    snapshot_chunk_read(&r, &chunk);
    return chunk.last && scene->last_chunk_count++ % 2 == 0 ? WORLD_DROP : WORLD_PASS;
}

static inline void scene_open_of(struct scene *scene, node_id count)
{
    struct world *world = &scene->world;
    temporary_directory_prefer_memory();
    world_prepare(world, count);
    world->options.snapshot_chunk_size = is_overtaking ? 1 : 0; /* A chunk for each row. */
    world->options.wal_segment_size = (uint64_t)64 * 1024;
    world->options.log_retain_min = 1;
    for (node_id id = 1; id <= count; id++) {
        world_start(world, id);
    }
    scene->leader = world_settle(world);
    scene->lagging = world_other(world, scene->leader, scene->leader);
    scene->other = world_other(world, scene->leader, scene->lagging);
    world->options.log_keep_bytes = (uint64_t)64 * 1024;
    for (node_id id = 1; id <= count; id++) {
        world->places[id].node->ctx->options.log_keep_bytes = world->options.log_keep_bytes;
    }
    write_keys(world, scene->leader, 0, 3);
    world_run_for(world, 200);
    if (is_overtaking) {
        node_transfer(world->places[root_leader(world)].node->groups, CLUSTER_GROUP_ROOT,
                      scene->leader);
        world_run_for(world, 200);
        hold_streams_until(scene, UINT64_MAX);
        scene->last_chunk_count = 0;
        world->judge = delay_last_chunk;
        world->judge_context = scene;
    }
    world_crash(world, scene->lagging, SIZE_MAX);
    for (int i = 0; is_overtaking && i < KEYS; i++) {
        change_map(world, scene->leader);
    }
    write_keys(world, scene->leader, 3, KEYS - 3);
    world_run_for(world, 500);
    const struct groups *groups = world->places[scene->leader].node->groups;
    REQUIRE(node_raft(groups, lagging_group())->log.start_index > 50);
}

static inline void scene_open(struct scene *scene)
{
    scene_open_of(scene, 3);
}

static inline const struct raft *raft_at(const struct scene *scene, node_id id)
{
    return node_raft(scene->world.places[id].node->groups, lagging_group());
}

static inline bool is_sending(const struct scene *scene)
{
    return !list_is_empty(&scene->world.places[scene->leader].node->groups->streams);
}

static inline node_id leader_of(const struct world *world)
{
    return is_overtaking ? root_leader(world) : world_leader(world);
}

static inline bool has_caught_up(struct scene *scene)
{
    const node_id leader = leader_of(&scene->world);
    return leader != NODE_NONE && scene->world.places[scene->lagging].node != NULL &&
           !groups_any_is_installing(scene->world.places[scene->lagging].node->groups) &&
           raft_at(scene, scene->lagging)->applied_index > 90 &&
           raft_at(scene, scene->lagging)->applied_index == raft_at(scene, leader)->applied_index;
}

static inline bool has_state_of_leader(const struct scene *scene)
{
    const struct world *world = &scene->world;
    return node_state_hash(world->places[scene->lagging].node->groups, lagging_group()) ==
           node_state_hash(world->places[leader_of(world)].node->groups, lagging_group());
}

static inline void expect_caught_up(struct scene *scene)
{
    struct world *world = &scene->world;
    for (int i = 0; i < 60000 && !has_caught_up(scene); i++) {
        world_step(world);
    }
    REQUIRE(has_caught_up(scene));
    raft_check(raft_at(scene, scene->lagging));
    REQUIRE(has_state_of_leader(scene));
    if (is_overtaking) {
        hold_streams_until(scene, 0);
    }
    /* It takes part again, and what it holds survives a restart. */
    write_keys(world, world_settle(world), KEYS, 2);
    world_run_for(world, 200);
    world_crash(world, scene->lagging, 0);
    world_start(world, scene->lagging);
    world_settle(world);
    world_run_for(world, 1000);
    REQUIRE(has_state_of_leader(scene));
}

static inline bool exists(struct scene *scene, const char *name)
{
    char path[128];
    (void)snprintf(path, sizeof path, "%s/%s", scene->world.places[scene->lagging].directory.path,
                   name);
    return access(path, F_OK) == 0;
}

static inline bool is_partly_staged(struct scene *scene)
{
    return exists(scene, is_overtaking ? "snapshots/incoming" : "snapshots/progress");
}

static inline bool is_staged(struct scene *scene)
{
    return exists(scene, is_overtaking ? "snapshots/install" : "snapshots/ingest");
}

#endif
