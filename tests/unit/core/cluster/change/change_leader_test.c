/* core/cluster/change: pins and evictions of leaders. */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/leadership.h"
#include "harness/test.h"

static struct cluster_map map;
static struct cluster_map follower;
static struct cluster_map scratch;
static uint8_t encoded[CLUSTER_MAP_ENCODED_MAX];
static struct cluster_answer answer;

/* Three nodes, and one shard on two of them. */
static void found(uint16_t cluster_version)
{
    static struct cluster_genesis genesis = {
        .version = 1,
        .cluster_id = 9,
        .list = {.count = 3, .addresses = {{"a:1"}, {"b:1"}, {"c:1"}}}};
    for (size_t i = 0; i < 3; i++) {
        genesis.nonces[i] = cluster_nonce_new(100 + i, cluster_version);
    }
    cluster_map_from_genesis(&map, &genesis, 1, 2);
    cluster_map_copy(&follower, &map);
}

/* Through the codecs of commands and of deltas. */
static int apply(struct cluster_command command)
{
    struct writer w = writer_of(encoded, sizeof encoded);
    cluster_command_write(&w, &command);
    REQUIRE(cluster_command_read(bytes_of(encoded, writer_size(&w)), &command) == Q_OK);
    const int result = cluster_map_apply(&map, &command, &answer);
    w = writer_of(encoded, sizeof encoded);
    cluster_map_delta(&map, follower.version, &w);
    REQUIRE(cluster_map_merge(&follower, bytes_of(encoded, writer_size(&w)), &scratch) == Q_OK);
    return result;
}

static int pin(node_id id, uint64_t made_for)
{
    return apply((struct cluster_command){
        .kind = CLUSTER_COMMAND_PIN_LEADER, .made_for = made_for, .group = 1, .node.id = id});
}

static int evict(node_id id, bool evicts, uint64_t made_for)
{
    return apply((struct cluster_command){.kind = CLUSTER_COMMAND_EVICT_LEADERS,
                                          .made_for = made_for,
                                          .node = {.id = id, .evicts_leaders = evicts}});
}

static node_id pinned(void)
{
    return cluster_pinned_leader(&follower, &follower.shards[0]);
}

TEST(a_late_copy_of_a_command_does_not_bring_back_what_was_undone)
{
    found(CLUSTER_VERSION_3);
    const node_id id = map.shards[0].replicas.nodes[1];
    const uint64_t first = map.version;
    EXPECT(pin(id, first) == Q_OK && pinned() == id);
    EXPECT(pin(id, first) == Q_OK && !answer.changed);
    EXPECT(pin(NODE_NONE, map.version) == Q_OK && pinned() == NODE_NONE);
    EXPECT(pin(id, first) == Q_ESTALE);
    EXPECT(evict(id, true, first) == Q_OK && cluster_node_evicts_leaders(&follower, id));
    EXPECT(evict(id, true, first) == Q_OK && !answer.changed);
    EXPECT(evict(id, false, map.version) == Q_OK && !cluster_node_evicts_leaders(&follower, id));
    EXPECT(evict(id, true, first) == Q_ESTALE);
}

TEST(an_eviction_suspends_a_pin)
{
    found(CLUSTER_VERSION_3);
    const node_id id = map.shards[0].replicas.nodes[1];
    const uint64_t first = map.version;
    EXPECT(pin(id, first) == Q_OK);
    EXPECT(evict(id, true, first) == Q_OK && pinned() == NODE_NONE);
    EXPECT(evict(id, false, map.version) == Q_OK && pinned() == id);
}

TEST(a_node_without_a_replica_and_an_older_cluster_are_refused)
{
    found(CLUSTER_VERSION_3);
    const struct cluster_members *replicas = &map.shards[0].replicas;
    EXPECT(pin(6 - replicas->nodes[0] - replicas->nodes[1], map.version) == Q_EINVAL);
    EXPECT(pin(9, map.version) == Q_EINVAL && evict(9, true, map.version) == Q_EINVAL);
    found(CLUSTER_VERSION_2);
    EXPECT(pin(replicas->nodes[1], map.version) == Q_EINVAL);
    EXPECT(evict(1, true, map.version) == Q_EINVAL);
}
