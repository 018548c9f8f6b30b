/* node/raft/leader_notices: with more nodes than replicas, every node knows every leader. */
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/context/context.h"
#include "node/control/health/local_status.h"
#include "node/groups/groups.h"
#include "node/links/links.h"
#include "node/links/peers.h"
#include "node/raft/inspect/group_status.h"
#include "node/raft/leader_notices.h"
#include "node/raft/replica.h"

#define NODES     5
#define SHARDS    4
#define SETTLE_MS 6000

static size_t notice_count;

static enum world_verdict count_notices(struct world *world, const struct world_message *message)
{
    (void)world;
    notice_count += world_message_type(message) == PEER_LEADERS;
    return WORLD_PASS;
}

static void open_cluster(struct world *world, size_t count)
{
    world_prepare(world, count);
    world->options.replication = 3;
    world->options.shard_count = SHARDS;
    world->judge = count_notices;
    world->dials = true;
    notice_count = 0;
    root_open(world);
    root_run_for(world, SETTLE_MS);
}

static node_id leader_of(const struct world *world, group_id group)
{
    for (node_id id = 1; id <= NODES; id++) {
        const struct node *node = world->places[id].node;
        if (node != NULL && node_raft(node->groups, group)->role == RAFT_LEADER) {
            return id;
        }
    }
    return NODE_NONE;
}

static bool all_know_the_leaders(struct world *world)
{
    root_run_for(world, SETTLE_MS);
    for (node_id id = 1; id <= NODES; id++) {
        const struct node *node = world->places[id].node;
        for (group_id group = CLUSTER_GROUP_ROOT; node != NULL && group <= SHARDS; group++) {
            if (node_group_leader(node->control, group) != leader_of(world, group)) {
                return false;
            }
        }
    }
    return true;
}

TEST(leaders_are_known_after_the_start_a_failover_and_a_restart)
{
    struct world world;
    open_cluster(&world, NODES);
    EXPECT(all_know_the_leaders(&world));
    for (node_id id = 1; id <= NODES; id++) {
        world_crash(&world, id, SIZE_MAX);
        EXPECT(all_know_the_leaders(&world) && leader_of(&world, GROUP_FIRST) != NODE_NONE);
        world_start(&world, id);
        EXPECT(all_know_the_leaders(&world));
    }
    notice_count = 0;
    root_run_for(&world, SETTLE_MS);
    EXPECT(notice_count == 0);
    world_close(&world);
}

static void lose_the_majority(void **state_, bool has_forwarded)
{
    struct world world;
    open_cluster(&world, NODES);
    const node_id leader = leader_of(&world, GROUP_FIRST);
    node_id outsider = NODE_NONE;
    for (node_id id = 1; id <= NODES; id++) {
        if (groups_replica(world.places[id].node->groups, GROUP_FIRST) == NULL) {
            outsider = id;
        } else if (id != leader) {
            world_crash(&world, id, SIZE_MAX);
        }
    }
    if (has_forwarded) {
        groups_route(world.places[outsider].node->groups, GROUP_FIRST)->hint = leader;
    }
    EXPECT(node_group_leader(world.places[outsider].node->control, GROUP_FIRST) == leader);
    root_run_for(&world, SETTLE_MS);
    EXPECT(node_group_leader(world.places[outsider].node->control, GROUP_FIRST) == NODE_NONE);
    world_close(&world);
}

TEST(a_leader_that_has_lost_its_majority_is_no_longer_named)
{
    lose_the_majority(state_, false);
    lose_the_majority(state_, true);
}

/* A follower serves reads too, and the node that answers a forwarded request becomes the hint. */
TEST(the_notice_of_a_leader_that_answers_comes_before_a_hint)
{
    struct world world;
    open_cluster(&world, NODES);
    const node_id leader = leader_of(&world, GROUP_FIRST);
    node_id outsider = NODE_NONE;
    node_id follower = NODE_NONE;
    for (node_id id = 1; id <= NODES; id++) {
        if (groups_replica(world.places[id].node->groups, GROUP_FIRST) == NULL) {
            outsider = id;
        } else if (id != leader) {
            follower = id;
        }
    }
    const struct node *node = world.places[outsider].node;
    groups_route(node->groups, GROUP_FIRST)->hint = follower;
    EXPECT(node_group_leader(node->control, GROUP_FIRST) == leader);
    /* A leader that leaves a request unanswered may hang, and have been replaced. */
    links_peer(node->links, leader)->asked_at_ms = node->ctx->now_ms - SETTLE_MS / 2;
    EXPECT(node_group_leader(node->control, GROUP_FIRST) == follower);
    world_close(&world);
}

static void receive(struct node *node, node_id from, raft_term term, size_t size)
{
    uint8_t row[sizeof(group_id) + sizeof(raft_term)];
    struct writer w = writer_of(row, sizeof row);
    write_u32(&w, GROUP_FIRST);
    write_u64(&w, term);
    struct reader r = reader_of(bytes_of(row, size));
    leader_notices_receive(node->groups, from, &r);
}

TEST(a_notice_of_an_earlier_term_or_one_that_is_cut_off_changes_nothing)
{
    struct world world;
    open_cluster(&world, NODES);
    const node_id leader = leader_of(&world, GROUP_FIRST);
    const raft_term term = node_raft(world.places[leader].node->groups, GROUP_FIRST)->hard.term;
    for (node_id id = 1; id <= NODES; id++) {
        for (size_t size = 0; size <= sizeof(group_id) + sizeof(raft_term); size++) {
            receive(world.places[id].node, world_other(&world, id, leader), term - 1, size);
            EXPECT(node_group_leader(world.places[id].node->control, GROUP_FIRST) == leader);
        }
    }
    world_close(&world);
}

TEST(none_is_sent_if_all_nodes_have_all_shards)
{
    struct world world;
    open_cluster(&world, 3);
    EXPECT(notice_count == 0);
    world_close(&world);
}
