/* Which replicas count as complete, and when the last one is given up. */
#include "base/err.h"
#include "core/cluster/planner/last_replica.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

static struct cluster_map map;
static struct cluster_map copy;
static struct cluster_map scratch;
static struct cluster_shard *shard;
static const struct node_set nobody;

/* A leaderless shard on nodes 1 and 2, to which node 3 is being added. */
static void begin(uint16_t cluster_version)
{
    maps_init(&map, 4, 0, 1, 1);
    map.cluster_version = cluster_version;
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 1);
    keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    keyspace.level = CLUSTER_LEVEL_CAUSAL;
    keyspace.floor = CLUSTER_LEVEL_ONE;
    (void)maps_add_keyspace(&map, keyspace, NULL);
    shard = &map.shards[map.shard_count - 1];
    shard->replicas = (struct cluster_members){2, {1, 2}};
    shard->first = shard->replicas;
    shard->target = (struct cluster_members){3, {1, 2, 3}};
}

static int set_state(node_id id, enum cluster_node_state state, bool is_given_up)
{
    return maps_set_state(
        &map, &(struct cluster_node){.id = id, .state = state, .is_given_up = is_given_up});
}

static bool holds_last(node_id id)
{
    return last_replica_is_held_by(&map, cluster_map_node(&map, id), NULL);
}

TEST(filling_emptied_unstarted_and_leaving_nodes_are_no_survivors)
{
    begin(CLUSTER_VERSION_5);
    EXPECT(last_replica_survivors(&map, shard, &nobody) == 2 && !holds_last(1));
    EXPECT(last_replica_survivors(&map, shard, &(struct node_set){2, {1, 2}}) == 0);
    map.nodes[1].nonce = cluster_lost_nonce(2);
    EXPECT(holds_last(1) && !holds_last(2) && !holds_last(3));
    map.nodes[1].nonce = cluster_vacant_nonce(2);
    EXPECT(holds_last(1));
    begin(CLUSTER_VERSION_5);
    EXPECT(set_state(2, CLUSTER_NODE_REMOVING, false) == Q_OK && holds_last(1) && !holds_last(2));
}

TEST(a_shard_starts_empty_only_when_every_replica_is_given_up)
{
    begin(CLUSTER_VERSION_5);
    map.nodes[1].nonce = cluster_lost_nonce(2);
    EXPECT(set_state(1, CLUSTER_NODE_REMOVING, false) == Q_OK);
    EXPECT(!last_replica_allows_empty_start(&map, shard, 3));
    EXPECT(set_state(1, CLUSTER_NODE_REMOVING, true) == Q_OK);
    EXPECT(last_replica_allows_empty_start(&map, shard, 3) && !holds_last(1));
    EXPECT(set_state(1, CLUSTER_NODE_NORMAL, false) == Q_OK);
    EXPECT(!last_replica_allows_empty_start(&map, shard, 3));
    map.nodes[3].peer = map.nodes[0].peer;
    EXPECT(last_replica_allows_empty_start(&map, shard, 3));
}

TEST(giving_up_needs_version_5_and_survives_a_repeated_removal_and_a_delta)
{
    begin(CLUSTER_VERSION_4);
    EXPECT(set_state(1, CLUSTER_NODE_REMOVING, true) == Q_EINVAL);
    begin(CLUSTER_VERSION_5);
    EXPECT(set_state(1, CLUSTER_NODE_REMOVING, true) == Q_OK);
    EXPECT(set_state(1, CLUSTER_NODE_REMOVING, false) == Q_OK);
    const struct bytes delta = maps_delta(&map, 0);
    EXPECT(cluster_map_merge(&copy, delta, &scratch) == Q_OK && copy.nodes[0].is_given_up);
    maps_delta_free(delta);
}
