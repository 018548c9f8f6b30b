/* node/control/health/zone_loss: the loss of zone a, with two replicas in each of a and b. */
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "node/control/health/zone_loss.h"

/* The replicas in zone a are current, and those in zone b have the given states. */
static enum zone_loss judge(bool is_in_force, enum replica_state first, enum replica_state second)
{
    static struct cluster_map map;
    maps_init(&map, 4, 0, 1, 4);
    for (size_t i = 0; i < 4; i++) {
        map.nodes[i].zone.text[0] = "aabb"[i];
    }
    struct cluster_shard *shard = &map.shards[0];
    shard->replicas = (struct cluster_members){4, {1, 2, 3, 4}};
    shard->spans_zones = is_in_force;
    const struct replica_health healths[4] = {[2] = {.state = first}, [3] = {.state = second}};
    return zone_loss_judge(&map, shard, &shard->replicas, healths, &map.nodes[0].zone);
}

TEST(without_the_rule_a_replica_that_is_behind_or_down_may_have_lost_its_vote)
{
    EXPECT(judge(false, REPLICA_CURRENT, REPLICA_CURRENT) == ZONE_LOSS_STOPS_WRITES);
    EXPECT(judge(false, REPLICA_CURRENT, REPLICA_DISK_LOW) == ZONE_LOSS_LOSES_WRITES);
    EXPECT(judge(false, REPLICA_CURRENT, REPLICA_DOWN) == ZONE_LOSS_LOSES_WRITES);
    EXPECT(judge(true, REPLICA_CURRENT, REPLICA_DOWN) == ZONE_LOSS_STOPS_WRITES);
}

TEST(a_refilling_replica_may_have_lost_a_write_that_a_lagging_one_lacks)
{
    static const enum replica_state WITHOUT_COPY[] = {
        REPLICA_WAITING, REPLICA_TRANSFER, REPLICA_SNAPSHOT, REPLICA_INSTALLING, REPLICA_DOWN};
    for (size_t i = 0; i < sizeof WITHOUT_COPY / sizeof WITHOUT_COPY[0]; i++) {
        EXPECT(judge(true, WITHOUT_COPY[i], REPLICA_LOG) == ZONE_LOSS_LOSES_WRITES);
        EXPECT(judge(true, WITHOUT_COPY[i], REPLICA_CURRENT) == ZONE_LOSS_STOPS_WRITES);
    }
    EXPECT(judge(true, REPLICA_LOG, REPLICA_LOG) == ZONE_LOSS_STOPS_WRITES);
}
