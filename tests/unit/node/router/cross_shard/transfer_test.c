/* The size of the parts in which a large collection is copied to another shard. */
#include "base/min_max.h"
#include "harness/root_world.h"
#include "node/router/request/router_state.h"
#include "unit/node/router/caller.h"

#define ELEMENT_SIZE 32000
#define ELEMENTS     400
#define COPY_MS_MAX  300000

static struct world world;
static uint64_t latency_ms;
static uint64_t bytes_per_ms;
static uint64_t largest_size;
static uint64_t link_free_ms[WORLD_NODES_MAX + 1][WORLD_NODES_MAX + 1];

static enum world_verdict delay_message(struct world *in, const struct world_message *message)
{
    uint64_t *free_ms = &link_free_ms[message->from][message->to];
    *free_ms = max_u64(*free_ms, in->now_ms) + message->size / bytes_per_ms;
    largest_size = max_u64(largest_size, message->size);
    world_post(in, message, *free_ms + latency_ms);
    return WORLD_DROP;
}

static struct replica *replica_of(node_id id, const char *key)
{
    const struct node *node = world.places[id].node;
    return groups_replica(node->groups,
                          node_group_of_key(node->ctx, KEYSPACE_NONE, bytes_of_text(key)));
}

static node_id node_of(const char *key)
{
    node_id id = 1;
    while (replica_of(id, key) == NULL) {
        REQUIRE(++id <= 3);
    }
    return id;
}

/* The list "a" has 12.8 MB, and "b" is on another node. */
static void open_with_list(void)
{
    static char line[ELEMENT_SIZE + 16] = "RPUSH a ";
    world_prepare(&world, 3);
    world.options.shard_count = 2;
    world.options.replication = 1;
    world.dials = true;
    memset(link_free_ms, 0, sizeof link_free_ms);
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 2000);
    REQUIRE(node_of("a") != node_of("b"));
    memset(line + strlen("RPUSH a "), 'e', ELEMENT_SIZE);
    for (int i = 0; i < ELEMENTS; i++) {
        struct caller caller = {.world = &world, .node = 1};
        answer_wait(&world, caller_send(&caller, line));
        caller_close(&caller);
    }
}

/* Returns the number of entries that the copy added to the log of the target. */
static raft_index copy_list(void **state_)
{
    const node_id id = node_of("a");
    const struct replica *target = replica_of(node_of("b"), "b");
    const raft_index before = target->raft.log.last_index;
    world.judge = delay_message;
    struct caller caller = {.world = &world, .node = id};
    const struct answer *copy = caller_send(&caller, "COPY a b");
    for (int i = 0; i < COPY_MS_MAX && copy->count == 0; i++) {
        world_step(&world);
    }
    EXPECT(answer_says(&world, copy, "1") && node_says(&world, 1, "LLEN b", "400"));
    caller_close(&caller);
    return target->raft.log.last_index - before;
}

TEST(parts_grow_when_steps_are_slow_whatever_their_size)
{
    open_with_list();
    latency_ms = 230;
    bytes_per_ms = UINT64_MAX;
    EXPECT(copy_list(state_) <= 25); /* Parts of 256 KiB would take over 50 entries. */
    world_close(&world);
}

TEST(parts_stay_small_on_a_narrow_link)
{
    open_with_list();
    latency_ms = 1;
    bytes_per_ms = 150;
    largest_size = 0;
    (void)copy_list(state_);
    EXPECT(largest_size < 600000);
    world_close(&world);
}
