/* Scripted failures of a cluster with --span-zones: nodes 1 and 3 in zone a, 2 and 4 in zone b. */
#include "base/os/heap.h"
#include "base/os/log.h"
#include "harness/node_inside.h"
#include "harness/test.h"
#include "node/control/health/zone_loss.h"
#include "sim/operator/session.h"

#define PATIENCE_MS 30000

static struct violation violation;
static struct session *session;
static struct fleet *fleet;

static void wait_until_whole(void)
{
    for (int i = 0; i < PATIENCE_MS && !runbook_is_whole(session); i++) {
        session_wait(session, 1);
    }
    REQUIRE(runbook_is_whole(session));
}

static void open_cluster(void)
{
    log_configure(LOG_OFF, false);
    violation = (struct violation){0};
    session = heap_alloc(sizeof *session);
    fleet = &session->fleet;
    fleet_prepare(fleet, 1, false, &violation);
    fleet->zones = heap_alloc(sizeof *fleet->zones);
    fleet->founder_count = 4;
    fleet->options = testnet_default_options();
    fleet->options.replication = 4;
    fleet->options.shard_count = 1;
    fleet_found(fleet);
    wait_until_whole();
}

static void set_rule(bool is_required)
{
    zone_alter_rule(session, is_required, 4);
    session_wait(session, 100);
    wait_until_whole();
    REQUIRE(fleet->map->root.spans_zones == is_required);
}

static void close_cluster(void)
{
    if (violation.found) {
        test_failed(violation.reason, __FILE__, __LINE__);
    }
    fleet_deinit(fleet);
    heap_free(session);
}

static void restart_in_zone_a(node_id place)
{
    fleet_stop(fleet, place);
    fleet->machines[place].zone = 'a';
    fleet_start(fleet, place);
}

static enum zone_loss loss_of_zone_a(node_id asked)
{
    static struct zone_forecasts forecasts;
    node_zone_forecasts(testnet_node(&fleet->testnet, asked)->control, &forecasts);
    const struct cluster_name zone = {.text = "a"};
    return forecasts.of_zone[zone_sizes_find(&forecasts.zones, &zone)].worst;
}

TEST(survivors_without_a_leader_report_lost_writes_only_if_one_of_them_is_down)
{
    open_cluster();
    set_rule(true);
    for (node_id place = 1; place <= 4; place++) {
        testnet_watch_links(&fleet->testnet, place);
    }
    session_wait(session, 3000);
    fleet_stop(fleet, 1);
    fleet_stop(fleet, 3);
    session_wait(session, 5000);
    EXPECT(loss_of_zone_a(2) == ZONE_LOSS_STOPS_WRITES);
    EXPECT(loss_of_zone_a(4) == ZONE_LOSS_STOPS_WRITES);
    fleet_stop(fleet, 4);
    session_wait(session, 5000);
    EXPECT(loss_of_zone_a(2) == ZONE_LOSS_LOSES_WRITES);
    close_cluster();
}

/* With node 2 down, node 4 restarts in zone a, where it would complete a majority. It must stop
 * without having stored an entry. */
static bool stops_without_voting(void)
{
    fleet_stop(fleet, 2);
    restart_in_zone_a(4);
    probe_keys_write(session);
    const struct raft *root =
        node_raft(testnet_node(&fleet->testnet, 4)->groups, CLUSTER_GROUP_ROOT);
    const raft_index stored = root->log.last_index;
    for (int i = 0; i < PATIENCE_MS && fleet->machines[4].zone == 'a'; i++) {
        if (session->keys[0].is_stored || root->log.last_index != stored) {
            return false;
        }
        session_wait(session, 1);
    }
    return fleet->machines[4].zone == 'b';
}

TEST(a_node_does_not_vote_from_a_zone_that_is_refused)
{
    open_cluster();
    set_rule(true);
    EXPECT(stops_without_voting());
    close_cluster();
}

TEST(a_node_does_not_vote_from_a_zone_that_a_rule_set_in_its_absence_refuses)
{
    open_cluster();
    fleet_stop(fleet, 4);
    zone_alter_rule(session, true, 4);
    session_wait(session, 3000);
    REQUIRE(fleet->map->shards[0].spans_zones);
    EXPECT(stops_without_voting());
    close_cluster();
}

TEST(a_node_changes_its_zone_if_the_rule_was_undone_in_its_absence)
{
    open_cluster();
    set_rule(true);
    fleet_stop(fleet, 4);
    session_wait(session, 2000);
    zone_alter_rule(session, false, 4);
    session_wait(session, 1000);
    restart_in_zone_a(4);
    wait_until_whole();
    EXPECT(cluster_map_node(fleet->map, 4)->zone.text[0] == 'a');
    close_cluster();
}
