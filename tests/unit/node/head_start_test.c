/* node: the next entries are on their way to disk and peers before the last ones are applied. */
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/node_status.h"

#define WRITES 20

static size_t overlaps;

static bool has_overlap(const struct world_place *place)
{
    const struct raft *raft = node_raft(place->node->groups, 1);
    return place->job && raft->applied_index < raft->commit_index &&
           raft->saving_index == raft->log.last_index;
}

static void count_overlap(void *context)
{
    overlaps += has_overlap(context);
}

static void break_link(void *context)
{
    const struct world_place *place = context;
    if (has_overlap(place)) {
        const node_id peer = world_other(place->world, place->id, NODE_NONE);
        overlaps++;
        node_peer_changed(place->node, peer, false);
        node_peer_changed(place->node, peer, true);
    }
}

/* One write each millisecond, so that proposals and commits meet in the leader's turns. */
static void write_with(void (*flush)(void *context))
{
    static struct world world;
    static struct answer answers[WRITES];
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    world.places[leader].env.flush = flush;
    overlaps = 0;
    for (size_t i = 0; i < WRITES; i++) {
        answer_set(&world, leader, &answers[i], "key", "value");
        world_step(&world);
    }
    for (size_t i = 0; i < WRITES; i++) {
        answer_wait(&world, &answers[i]);
        REQUIRE(answer_starts(&answers[i], "OK"));
        answer_deinit(&answers[i]);
    }
    world_close(&world);
}

TEST(the_log_has_its_job_before_what_is_committed_is_applied)
{
    write_with(count_overlap);
    EXPECT(overlaps > WRITES / 2);
}

TEST(a_link_that_breaks_in_the_middle_of_a_turn_costs_no_write)
{
    write_with(break_link);
    EXPECT(overlaps > 0);
}
