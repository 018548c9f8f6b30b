#include "sim/scenario/leader_zones.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/router/map/map_change.h"
#include "sim/world/clock.h"
#include "sim/world/testnet_storage.h"

#define CHECKER        "leader_zones"
#define MOST_NODES     5
#define ZONES          3
#define WRITE_EVERY_MS 200
#define FORMING_MS     60000
/* A due leadership transfer must come within HANDOVER_MS. No other transfer may come within
 * STAY_MS. */
#define HANDOVER_MS 12000
#define STAY_MS     15000
/* Time for 30 good samples of the disk's speed, and the leadership transfer. */
#define RECOVERY_MS 50000

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    struct testnet_storage storages[MOST_NODES + 1];
    struct testnet testnet;
    struct node_request write;
    uint64_t delay_ms; /* The delay between two zones. */
    node_id node_count;
    node_id preferred; /* The shard's replica in the leader zone. */
    node_id writer;    /* The node that the client uses; NODE_NONE = nobody writes yet. */
    bool is_writing;
};

static char zone_of(node_id id)
{
    return (char)('a' + id % ZONES);
}

static void power_on(struct scenario *scenario, node_id id)
{
    scenario->testnet.options.zone[0] = zone_of(id);
    testnet_power_on(&scenario->testnet, id, &scenario->storages[id], &scenario->prng,
                     scenario->violation, CHECKER);
}

static void on_written(struct node_request *request, struct bytes reply)
{
    struct scenario *scenario = request->owner;
    const struct bytes error = reply_error_text(reply);
    scenario->is_writing = false;
    if (error.size > 0) {
        violation_report(scenario->violation, CHECKER, "a write has failed: %.*s", (int)error.size,
                         (const char *)error.data);
    }
}

static void submit_write(struct scenario *scenario)
{
    const struct node *node = testnet_node(&scenario->testnet, scenario->writer);
    const struct bytes args[] = {bytes_of_text("key"), bytes_of_text("value")};
    scenario->write =
        (struct node_request){.request = {.op = OP_SET,
                                          .keyspace = node_map(node->ctx)->keyspaces[0].id,
                                          .args = args,
                                          .arg_count = 2},
                              .done = on_written,
                              .owner = scenario};
    scenario->is_writing = true;
    router_submit(node->router, &scenario->write);
    testnet_touch(&scenario->testnet, scenario->writer);
}

static void step_scenario(struct scenario *scenario)
{
    struct testnet *testnet = &scenario->testnet;
    for (node_id from = 1; from <= scenario->node_count; from++) {
        for (node_id to = 1; to <= scenario->node_count; to++) {
            testnet->places[from].delayed_until_ms[to] =
                zone_of(from) != zone_of(to) ? testnet->now_ms + scenario->delay_ms : 0;
        }
    }
    if (scenario->writer != NODE_NONE && !scenario->is_writing &&
        testnet->now_ms % WRITE_EVERY_MS == 0) {
        submit_write(scenario);
    }
    testnet_step(testnet);
}

/* Returns NODE_NONE during an election. */
static node_id find_leader(const struct scenario *scenario)
{
    for (node_id id = 1; id <= scenario->node_count; id++) {
        const struct node *node = testnet_node(&scenario->testnet, id);
        const struct raft *raft =
            node != NULL ? node_raft(node->groups, CLUSTER_GROUP_FIRST) : NULL;
        if (raft != NULL && raft->role == RAFT_LEADER) {
            return id;
        }
    }
    return NODE_NONE;
}

static bool leads_in_zone(const struct scenario *scenario)
{
    return find_leader(scenario) == scenario->preferred;
}

static bool leads_outside_zone(const struct scenario *scenario)
{
    return !leads_in_zone(scenario) && find_leader(scenario) != NODE_NONE;
}

/* Whether the map has every node's zone, and the shard has a replica in each zone. */
static bool is_spread(const struct scenario *scenario)
{
    const struct cluster_map *map = node_map(testnet_node(&scenario->testnet, 1)->ctx);
    if (map == NULL || map->shard_count == 0 || cluster_shard_is_moving(&map->shards[0])) {
        return false;
    }
    unsigned zones = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        if (map->nodes[i].zone.text[0] == '\0') {
            return false;
        }
        zones |= (unsigned)cluster_members_have(&map->shards[0].replicas, id) << id % ZONES;
    }
    return zones == (1U << ZONES) - 1;
}

static void await_condition(struct scenario *scenario,
                            bool (*holds)(const struct scenario *scenario),
                            unsigned within_ms,
                            const char *failure)
{
    for (unsigned i = 0; !scenario->violation->found && !holds(scenario); i++) {
        step_scenario(scenario);
        if (i == within_ms) {
            violation_report(scenario->violation, CHECKER, "after %u ms, %s", within_ms, failure);
        }
    }
}

static void expect_no_move(struct scenario *scenario, const char *when)
{
    const node_id leader = find_leader(scenario);
    for (int i = 0; i < STAY_MS && !scenario->violation->found; i++) {
        step_scenario(scenario);
        if (find_leader(scenario) != leader) {
            violation_report(scenario->violation, CHECKER, "node %u gave up its leadership %s",
                             leader, when);
        }
    }
}

static void on_changed(struct map_change *change)
{
    struct scenario *scenario = change->owner;
    if (change->result != Q_OK) {
        violation_report(scenario->violation, CHECKER, "the zone was not set: %s", change->text);
    }
}

/* Prefers the zone of a replica that would not lead by default. */
static void prefer_zone(struct scenario *scenario)
{
    for (int i = 0; i < HANDOVER_MS; i++) {
        step_scenario(scenario); /* The planner also spreads group 0's voters. */
    }
    const struct node *node = testnet_node(&scenario->testnet, 1);
    const struct cluster_map *map = node_map(node->ctx);
    scenario->preferred = map->shards[0].replicas.nodes[prng_between(&scenario->prng, 1, 2)];
    struct cluster_command command = {.kind = CLUSTER_COMMAND_ALTER,
                                      .made_for = map->keyspaces[0].changed,
                                      .keyspace = map->keyspaces[0]};
    command.keyspace.leader_zone.text[0] = zone_of(scenario->preferred);
    struct map_change change = {.done = on_changed, .owner = scenario};
    router_change_map(node->router, &change, &command, 0);
    testnet_touch(&scenario->testnet, 1);
    await_condition(scenario, leads_in_zone, HANDOVER_MS, "the leader is not in its zone");
    router_change_map_cancel(node->router, &change);
}

static void lose_power(struct scenario *scenario)
{
    testnet_power_off(&scenario->testnet, scenario->preferred,
                      &scenario->storages[scenario->preferred]);
    await_condition(scenario, leads_outside_zone, HANDOVER_MS, "no other zone has a leader");
    power_on(scenario, scenario->preferred);
    await_condition(scenario, leads_in_zone, HANDOVER_MS,
                    "the leader has not returned after a restart");
}

static void set_sync_times(struct scenario *scenario, uint64_t preferred_ms, uint64_t others_ms)
{
    for (node_id id = 1; id <= scenario->node_count; id++) {
        scenario->testnet.places[id].sync_ms = id == scenario->preferred ? preferred_ms : others_ms;
    }
}

static void slow_disks_down(struct scenario *scenario)
{
    const uint64_t slow_ms = prng_between(&scenario->prng, 40, 100);
    const uint64_t fast_ms = prng_between(&scenario->prng, 1, 3);
    scenario->writer = (node_id)prng_between(&scenario->prng, 1, scenario->node_count);
    set_sync_times(scenario, slow_ms, slow_ms / 2);
    expect_no_move(scenario, "while all disks were slow");
    set_sync_times(scenario, slow_ms, fast_ms);
    await_condition(scenario, leads_outside_zone, HANDOVER_MS,
                    "the node with the slow disk still leads");
    expect_no_move(scenario, "while the disk in the leader zone was slow");
    set_sync_times(scenario, fast_ms, fast_ms);
    await_condition(scenario, leads_in_zone, RECOVERY_MS,
                    "the leader has not returned to a good disk");
    if (scenario->is_writing) {
        router_cancel(testnet_node(&scenario->testnet, scenario->writer)->router, &scenario->write);
    }
}

void leader_zones_run(uint64_t seed, struct violation *violation)
{
    static void (*const STAGES[])(struct scenario * scenario) = {prefer_zone, lose_power,
                                                                 slow_disks_down};
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x5A4F4E4553000002));
    scenario->node_count = (node_id)prng_between(&scenario->prng, ZONES, MOST_NODES);
    scenario->delay_ms = prng_between(&scenario->prng, 1, 40);
    struct node_options options = testnet_default_options();
    options.address_count = scenario->node_count;
    options.replication = ZONES;
    options.request_timeout_ms = 5000;
    options.dead_after_ms = FORMING_MS;
    options.prefer_after_ms = (uint32_t)prng_between(&scenario->prng, 200, 5000);
    options.quiet_after_ms = prng_chance(&scenario->prng, 1, 2) ? 1000 : 0;
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    scenario->testnet.is_event_driven = true;
    testnet_list_addresses(&scenario->testnet);
    for (node_id id = 1; id <= scenario->node_count; id++) {
        power_on(scenario, id);
    }
    await_condition(scenario, is_spread, FORMING_MS, "the replicas are not spread over the zones");
    for (size_t i = 0; i < sizeof STAGES / sizeof STAGES[0] && !violation->found; i++) {
        STAGES[i](scenario);
    }
    testnet_tear_down(&scenario->testnet, scenario->storages);
    heap_free(scenario);
}
