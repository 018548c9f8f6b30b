/* sim/check/tolerance: which smaller targets it accepts for groups that span zones. Nodes 1 to 3
 * are in zone a and nodes 4 to 6 in zone b, and each group has all six as replicas. */
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "sim/check/tolerance.h"

#define NOW_MS 100000

static struct cluster_map before;
static struct cluster_map after;

static void open_map(uint8_t replication)
{
    maps_init(&before, 6, 0, 1, replication);
    for (size_t i = 0; i < 6; i++) {
        before.nodes[i].zone.text[0] = "aaabbb"[i];
    }
    const struct cluster_members all = {6, {1, 2, 3, 4, 5, 6}};
    before.root.replicas = before.root.target = all;
    before.shards[0].replicas = before.shards[0].target = all;
    before.keyspaces[0].must_span_zones = true;
}

/* `down` has the digits of the nodes that are down. */
static bool accepts(group_id group, struct cluster_members target, const char *down)
{
    static struct tolerance tolerance;
    struct violation violation = {0};
    tolerance_init(&tolerance, &violation);
    for (uint64_t now_ms = 1000; now_ms <= NOW_MS; now_ms += 100) {
        tolerance_note_leader(&tolerance, 1, now_ms);
        for (node_id id = 1; id <= 6; id++) {
            const bool is_up = strchr(down, '0' + (int)id) == NULL;
            tolerance_note_node(&tolerance, id, is_up, is_up, now_ms);
        }
    }
    cluster_map_copy(&after, &before);
    (group == CLUSTER_GROUP_ROOT ? &after.root : &after.shards[0])->target = target;
    tolerance_check(&tolerance, &before, &after, NOW_MS);
    return !violation.found;
}

TEST(a_shard_that_shrinks_gives_up_a_live_voter_only_if_its_zone_is_full)
{
    open_map(4);
    const group_id shard = before.shards[0].group;
    EXPECT(accepts(shard, (struct cluster_members){4, {1, 2, 4, 5}}, "56"));
    EXPECT(accepts(shard, (struct cluster_members){4, {1, 2, 4, 5}}, "36"));
    EXPECT(!accepts(shard, (struct cluster_members){4, {1, 2, 4, 6}}, "36"));
}

TEST(the_cluster_map_keeps_as_many_voters_as_the_live_nodes_allow)
{
    open_map(2);
    before.nodes[5].state = CLUSTER_NODE_DRAINING;
    EXPECT(accepts(CLUSTER_GROUP_ROOT, (struct cluster_members){4, {1, 2, 4, 5}}, ""));
    EXPECT(!accepts(CLUSTER_GROUP_ROOT, (struct cluster_members){2, {1, 4}}, ""));
    EXPECT(accepts(CLUSTER_GROUP_ROOT, (struct cluster_members){2, {1, 4}}, "5"));
}

TEST(the_cluster_map_does_not_shrink_for_a_dead_node_alone)
{
    open_map(4);
    EXPECT(!accepts(CLUSTER_GROUP_ROOT, (struct cluster_members){4, {1, 2, 4, 5}}, "6"));
}
