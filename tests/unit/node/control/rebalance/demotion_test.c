/* node/control/rebalance/demotion: a request to drop a replica, with two replicas in each of two
 * zones. */
#include "base/os/heap.h"
#include "base/os/log.h"
#include "harness/test.h"
#include "node/control/rebalance/reconfiguration.h"
#include "node/groups/groups.h"
#include "node/links/peer_message.h"
#include "node/raft/replica.h"
#include "sim/operator/session.h"

/* Lets a follower ask the leader again and again. Returns the fewest voters that the leader has. */
static size_t fewest_voters_while_asking(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const struct cluster_members *replicas = &fleet->map->shards[0].replicas;
    size_t fewest = SIZE_MAX;
    for (int round = 0; round < 300; round++) {
        for (size_t i = 0; i < replicas->count; i++) {
            const node_id place = fleet_place_of(fleet, replicas->nodes[i]);
            struct node *node = testnet_node(&fleet->testnet, place);
            struct replica *replica = groups_replica(node->groups, CLUSTER_GROUP_FIRST);
            if (replica->raft.role != RAFT_LEADER) {
                continue;
            }
            const struct drop_message request = {.group = CLUSTER_GROUP_FIRST,
                                                 .term = replica->raft.hard.term};
            const size_t voters = replica->raft.configuration.voter_count;
            fewest = voters < fewest ? voters : fewest;
            reconfig_ask_to_drop(node->control, replica, replicas->nodes[(i + 1) % replicas->count],
                                 &request);
            testnet_touch(&fleet->testnet, place);
        }
        session_wait(session, 10);
    }
    return fewest;
}

TEST(a_voter_is_demoted_only_without_span_zones)
{
    struct violation violation = {0};
    struct session *session = heap_alloc(sizeof *session);
    log_configure(LOG_OFF, false);
    fleet_init_in_zones(&session->fleet, 1, false, &violation);
    for (node_id place = 1; place <= session->fleet.founder_count; place++) {
        testnet_watch_links(&session->fleet.testnet, place); /* A demotion needs health reports. */
    }
    session_wait(session, 5000);
    zone_alter_rule(session, true, 4);
    REQUIRE(runbook_repair(session) && session->fleet.map->shards[0].spans_zones);
    EXPECT(fewest_voters_while_asking(session) == 4);
    zone_alter_rule(session, false, 4);
    EXPECT(fewest_voters_while_asking(session) == 3);
    EXPECT(!violation.found);
    fleet_deinit(&session->fleet);
    heap_free(session);
}
