/* Membership changes that meet a second failure at one exact step, on simulated machines. */
#include "base/os/heap.h"
#include "base/os/log.h"
#include "harness/node_inside.h"
#include "harness/test.h"
#include "sim/operator/keyspace_commands.h"
#include "sim/operator/session.h"

#define DEAD_MS     UINT64_C(2000)
#define PATIENCE_MS 30000

static struct violation violation;
static struct session *session;
static struct fleet *fleet;
static group_id group; /* The shard under test. */

static void wait_until(bool (*condition)(void))
{
    for (int i = 0; i < PATIENCE_MS && !condition(); i++) {
        session_wait(session, 1);
    }
    REQUIRE(condition());
}

static bool is_whole(void)
{
    return runbook_is_whole(session);
}

static const struct cluster_shard *shard_now(void)
{
    return cluster_map_shard(fleet->map, group);
}

static const struct node *node_of(node_id id)
{
    return testnet_node(&fleet->testnet, fleet_place_of(fleet, id));
}

/* Each founder's id is its place. `default` has one shard with one replica. */
static void open_cluster(size_t founders)
{
    log_configure(LOG_OFF, false);
    violation = (struct violation){0};
    session = heap_alloc(sizeof *session);
    fleet = &session->fleet;
    fleet_prepare(fleet, 1, false, &violation);
    fleet->founder_count = founders;
    fleet->options = testnet_default_options();
    fleet->options.replication = 1;
    fleet->options.shard_count = 1;
    fleet->options.quiet_after_ms = 500;
    fleet->options.dead_after_ms = DEAD_MS;
    fleet->options.gives_up_lost = true;
    fleet_found(fleet);
    wait_until(is_whole);
    session_wait(session, 2000);
    group = fleet->map->shards[0].group;
}

static void close_cluster(void)
{
    if (violation.found) {
        test_failed(violation.reason, __FILE__, __LINE__);
    }
    fleet_deinit(fleet);
    heap_free(session);
}

static bool has_new_target(void)
{
    return !cluster_members_same(&shard_now()->replicas, &shard_now()->target);
}

/* ---- a silent leaderless replica under removal ---- */

/* Makes a leaderless shard with one replica and a key. Returns the replica's node. */
static node_id open_leaderless(size_t founders)
{
    open_cluster(founders);
    struct cluster_command command;
    keyspace_draw_create(&fleet->prng, fleet->map, CLUSTER_ENGINE_LEADERLESS, 1, &command);
    command.keyspace.replication = 1;
    REQUIRE(command_send(session, 1, &command));
    session_wait(session, 4000);
    probe_keys_write(session);
    session_wait(session, 1000);
    group = fleet->map->shards[1].group;
    REQUIRE(session->keys[1].is_stored && shard_now()->replicas.nodes[0] != 1);
    return shard_now()->replicas.nodes[0];
}

static bool has_new_copy(void)
{
    return has_new_target() &&
           groups_leaderless(node_of(shard_now()->target.nodes[0])->groups, group) != NULL;
}

TEST(an_isolated_node_does_not_give_up_a_live_replica_under_removal)
{
    for (size_t founders = 2; founders <= 3; founders++) {
        const node_id old = open_leaderless(founders);
        REQUIRE(command_set_state(session, old, CLUSTER_NODE_REMOVING));
        wait_until(has_new_copy);
        const node_id newcomer = shard_now()->target.nodes[0];
        fleet->testnet.places[newcomer].is_isolated = true;
        session_wait(session, 4 * DEAD_MS);
        EXPECT(!leaderless_has_state(groups_leaderless(node_of(newcomer)->groups, group)));
        fleet->testnet.places[newcomer].is_isolated = false;
        wait_until(is_whole);
        probe_keys_verify(session);
        EXPECT(session->keys[1].is_found);
        close_cluster();
    }
}

TEST(a_minority_does_not_give_up_a_live_replica_under_removal)
{
    const node_id old = open_leaderless(6);
    REQUIRE(command_set_state(session, old, CLUSTER_NODE_REMOVING));
    wait_until(has_new_copy);
    const node_id newcomer = shard_now()->target.nodes[0];
    REQUIRE(newcomer != 1);
    for (node_id id = 2; id <= 6; id++) { /* It hears node 1 alone. */
        fleet->testnet.places[id].delayed_until_ms[newcomer] = TESTNET_PARKED;
    }
    session_wait(session, 2 * DEAD_MS);
    EXPECT(!leaderless_has_state(groups_leaderless(node_of(newcomer)->groups, group)));
    close_cluster();
}

TEST(the_removal_of_a_silent_host_ends)
{
    for (size_t founders = 2; founders <= 4; founders++) {
        const node_id old = open_leaderless(founders);
        fleet->testnet.places[old].is_isolated = true;
        session_wait(session, 2 * DEAD_MS);
        REQUIRE(command_set_state(session, old, CLUSTER_NODE_REMOVING));
        wait_until(is_whole);
        EXPECT(cluster_map_node(fleet->map, old) == NULL);
        close_cluster();
    }
}

/* ---- a Raft group whose voters are ahead of the map ---- */

static bool has_node_4_replaced_a_voter(void)
{
    const struct node *node = node_of(4);
    const struct raft *raft = node != NULL ? node_raft(node->groups, CLUSTER_GROUP_ROOT) : NULL;
    return raft != NULL && raft_configuration_has_voter(&raft->configuration, 4) &&
           !raft_configuration_is_joint(&raft->configuration);
}

static bool is_node_4_a_voter_in_the_map(void)
{
    return cluster_members_have(&fleet->map->root.replicas, 4);
}

TEST(a_new_voter_restarts_before_the_map_knows_that_it_votes)
{
    open_cluster(3);
    fleet_wipe(fleet, 3);
    session_wait(session, 1000);
    REQUIRE(command_invite(session, 4, 3));
    wait_until(has_node_4_replaced_a_voter);
    REQUIRE(!is_node_4_a_voter_in_the_map());
    fleet_wipe(fleet, 2);
    fleet_stop(fleet, 4);
    fleet_start(fleet, 4);
    session_wait(session, 5 * DEAD_MS);
    EXPECT(is_node_4_a_voter_in_the_map());
    close_cluster();
}

/* ---- a recovery from a log that is behind a retired replica ---- */

static bool has_new_replica(void)
{
    return has_new_target() &&
           groups_replica(node_of(shard_now()->target.nodes[0])->groups, group) != NULL;
}

static node_id drain_replica(void)
{
    const node_id id = shard_now()->replicas.nodes[0];
    REQUIRE(command_set_state(session, id, CLUSTER_NODE_DRAINING));
    return id;
}

TEST(a_recovered_shard_moves_back_to_a_node_that_once_had_a_longer_log)
{
    open_cluster(3);
    /* A second term, as the first leader after the recovery will have. */
    fleet_stop(fleet, shard_now()->replicas.nodes[0]);
    fleet_start(fleet, shard_now()->replicas.nodes[0]);
    session_wait(session, 2000);
    for (int i = 0; i < 30; i++) {
        probe_keys_write(session);
        session_wait(session, 10);
    }
    const node_id first = drain_replica();
    wait_until(is_whole);
    session_wait(session, 3000);
    const node_id second = drain_replica();
    wait_until(has_new_replica);
    fleet_wipe(fleet, second);
    command_recover(session, NODE_NONE);
    session_wait(session, 3000);
    REQUIRE(command_set_state(session, first, CLUSTER_NODE_NORMAL));
    REQUIRE(drain_replica() != first);
    wait_until(is_whole);
    EXPECT(shard_now()->replicas.nodes[0] == first);
    close_cluster();
}
