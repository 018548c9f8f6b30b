#include "sim/scenario/departures.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/groups/groups.h"
#include "node/router/map/map_change.h"
#include "sim/world/clock.h"
#include "sim/world/draw.h"
#include "sim/world/testnet_storage.h"

#define CHECKER     "departures"
#define KEYSPACE    "idle"
#define KEY         "key"
#define NODES       4
#define PATIENCE_MS 60000
/* Long enough for all writes to become stable, and for the nodes to fall silent. */
#define IDLE_MS 1500

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    struct testnet_storage storages[NODES + 1];
    struct testnet testnet;
    node_id leaver; /* The replica that leaves. Its position in the testnet is also its first id. */
    node_id witness; /* Another replica, which always runs. */
    struct token token;
    struct node_request request;
    bool is_answered;
    enum reply_kind kind; /* The kind of the last reply. */
};

/* ---- the cluster ---- */

static void power_on(struct scenario *scenario, node_id place)
{
    testnet_power_on(&scenario->testnet, place, &scenario->storages[place], &scenario->prng,
                     scenario->violation, CHECKER);
}

static void power_off(struct scenario *scenario, node_id place)
{
    testnet_power_off(&scenario->testnet, place, &scenario->storages[place]);
}

static void run_for(struct scenario *scenario, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && !scenario->violation->found; i++) {
        testnet_step(&scenario->testnet);
    }
}

/* Steps until `holds` is true. Returns false after a violation. */
static bool run_until(struct scenario *scenario,
                      bool (*holds)(const struct scenario *scenario),
                      const char *what)
{
    for (int i = 0; !scenario->violation->found && !holds(scenario); i++) {
        testnet_step(&scenario->testnet);
        if (i == PATIENCE_MS) {
            violation_report(scenario->violation, CHECKER, "after a minute, %s", what);
        }
    }
    return !scenario->violation->found;
}

static const struct cluster_map *map_at(const struct scenario *scenario, node_id place)
{
    const struct node *node = testnet_node(&scenario->testnet, place);
    return node != NULL ? node_map(node->ctx) : NULL;
}

/* The key's shard as that node sees it; NULL when it knows none. */
static const struct cluster_shard *shard_at(const struct scenario *scenario, node_id place)
{
    const struct cluster_map *map = map_at(scenario, place);
    const struct cluster_keyspace *keyspace =
        map != NULL ? cluster_map_keyspace_by_name(map, bytes_of_text(KEYSPACE)) : NULL;
    if (keyspace == NULL) {
        return NULL;
    }
    const struct node *node = testnet_node(&scenario->testnet, place);
    return cluster_map_shard(map, node_group_of_key(node->ctx, keyspace->id, bytes_of_text(KEY)));
}

static bool has_formed(const struct scenario *scenario)
{
    for (node_id place = 1; place <= NODES; place++) {
        if (map_at(scenario, place) == NULL ||
            !node_is_active(testnet_node(&scenario->testnet, place)->groups)) {
            return false;
        }
    }
    return true;
}

/* All nodes that run have the same map, and no replica of the shard moves. */
static bool is_at_rest(const struct scenario *scenario)
{
    for (node_id place = 1; place <= NODES; place++) {
        const struct cluster_shard *shard = shard_at(scenario, place);
        if (testnet_node(&scenario->testnet, place) != NULL &&
            (shard == NULL || cluster_shard_is_moving(shard) ||
             map_at(scenario, place)->version != map_at(scenario, scenario->witness)->version)) {
            return false;
        }
    }
    return true;
}

/* Whether some node knows that the leaver no longer holds the shard. */
static bool is_dropped(const struct scenario *scenario)
{
    for (node_id place = 1; place <= NODES; place++) {
        const struct cluster_shard *shard = shard_at(scenario, place);
        if (shard != NULL && !cluster_shard_is_moving(shard) &&
            !cluster_members_have(&shard->replicas, scenario->leaver)) {
            return true;
        }
    }
    return false;
}

static bool is_answered(const struct scenario *scenario)
{
    return scenario->is_answered;
}

static void take_change(struct map_change *change)
{
    ((struct scenario *)change->owner)->is_answered = true;
}

/* Returns false if the change was not made, as when the planner has changed the same item
 * meanwhile. */
static bool change_map(struct scenario *scenario, const struct cluster_command *command)
{
    struct node *node = testnet_node(&scenario->testnet, scenario->witness);
    struct map_change change = {.done = take_change, .owner = scenario};
    scenario->is_answered = false;
    router_change_map(node->router, &change, command, 0);
    const bool is_done = run_until(scenario, is_answered, "a change of the map has no answer");
    router_change_map_cancel(node->router, &change);
    return is_done && change.result == Q_OK;
}

static bool move_to(struct scenario *scenario, const struct cluster_members *target)
{
    const struct cluster_shard *shard = shard_at(scenario, scenario->witness);
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_TARGET,
                                            .made_for = shard->changed,
                                            .group = shard->group,
                                            .epoch = shard->epoch,
                                            .members = *target};
    return change_map(scenario, &command);
}

/* ---- the client ---- */

static void take_reply(struct node_request *request, struct bytes reply)
{
    struct scenario *scenario = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item;
    scenario->kind = reply_read(&r, &item) ? item.kind : REPLY_ERROR;
    scenario->is_answered = true;
}

static enum reply_kind run_request(struct scenario *scenario,
                                   node_id place,
                                   enum op op,
                                   enum level level)
{
    struct node *node = testnet_node(&scenario->testnet, place);
    const struct bytes args[] = {bytes_of_text(KEY), bytes_of_text("value")};
    scenario->request =
        (struct node_request){.request = {.op = op,
                                          .level = level,
                                          .keyspace = shard_at(scenario, place)->keyspace,
                                          .args = args,
                                          .arg_count = op == OP_SET ? 2 : 1},
                              .token = &scenario->token,
                              .done = take_reply,
                              .owner = scenario};
    scenario->is_answered = false;
    router_submit(node->router, &scenario->request);
    if (!run_until(scenario, is_answered, "a request has no answer")) {
        router_cancel(node->router, &scenario->request);
        return REPLY_ERROR;
    }
    return scenario->kind;
}

/* ---- the two cases ---- */

static void remove_leaver(struct scenario *scenario)
{
    const struct cluster_node *member =
        cluster_map_node(map_at(scenario, scenario->witness), scenario->leaver);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE, .made_for = member->changed, .node = *member};
    command.node.state = CLUSTER_NODE_REMOVING;
    if (!change_map(scenario, &command)) {
        violation_report(scenario->violation, CHECKER, "a dead node cannot be removed");
    }
}

static void lose_a_write(struct scenario *scenario)
{
    struct testnet_place *leaver = &scenario->testnet.places[scenario->leaver];
    for (node_id to = 1; to <= NODES; to++) {
        leaver->delayed_until_ms[to] = TESTNET_PARKED;
    }
    if (run_request(scenario, scenario->leaver, OP_SET, LEVEL_CAUSAL) != REPLY_STATUS) {
        violation_report(scenario->violation, CHECKER, "a replica takes no causal write alone");
    }
    power_off(scenario, scenario->leaver);
    testnet_storage_deinit(&scenario->storages[scenario->leaver]);
    memset(leaver->delayed_until_ms, 0, sizeof leaver->delayed_until_ms);
    run_for(scenario, IDLE_MS);
    if (prng_chance(&scenario->prng, 1, 2)) {
        power_on(scenario, scenario->leaver);
    } else {
        remove_leaver(scenario);
    }
    if (!run_until(scenario, is_dropped, "the lost replica is not replaced") ||
        !run_until(scenario, is_at_rest, "the shard still moves")) {
        return;
    }
    run_for(scenario, IDLE_MS);
    const enum op op = prng_chance(&scenario->prng, 1, 2) ? OP_GET : OP_SET;
    if (run_request(scenario, scenario->witness, op, LEVEL_CAUSAL) == REPLY_ERROR) {
        violation_report(scenario->violation, CHECKER,
                         "a client is refused because of a write that was lost with node %u",
                         scenario->leaver);
    }
}

static void miss_the_drop(struct scenario *scenario)
{
    const struct cluster_members home = shard_at(scenario, scenario->witness)->replicas;
    struct cluster_members away = home;
    for (node_id id = 1; id <= NODES; id++) {
        away.nodes[0] = cluster_members_have(&home, id) ? away.nodes[0] : id;
    }
    if (!move_to(scenario, &away) || !run_until(scenario, is_dropped, "the shard has not moved")) {
        return;
    }
    power_off(scenario, scenario->leaver);
    run_for(scenario, IDLE_MS);
    const bool is_deleted =
        run_request(scenario, scenario->witness, OP_DEL, LEVEL_ALL) == REPLY_INTEGER;
    run_for(scenario, IDLE_MS);
    if (!is_deleted || !move_to(scenario, &home)) {
        return;
    }
    power_on(scenario, scenario->leaver);
    if (!run_until(scenario, is_at_rest, "the shard has not moved back")) {
        return;
    }
    if (run_request(scenario, scenario->leaver, OP_GET, LEVEL_ONE) != REPLY_NIL) {
        violation_report(scenario->violation, CHECKER, "a deleted key is back on node %u",
                         scenario->leaver);
    }
}

/* ---- a run ---- */

/* Creates the keyspace and writes the key. Returns false after a violation. */
static bool prepare(struct scenario *scenario)
{
    scenario->witness = 1;
    if (!run_until(scenario, has_formed, "there is no cluster")) {
        return false;
    }
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = map_at(scenario, 1)->version,
        .keyspace = {.number = CLUSTER_NUMBER_NONE,
                     .engine = CLUSTER_ENGINE_LEADERLESS,
                     .placement = CLUSTER_PLACEMENT_SLOTS,
                     .level = CLUSTER_LEVEL_CAUSAL,
                     .floor = CLUSTER_LEVEL_ONE,
                     .replication = (uint8_t)prng_between(&scenario->prng, 2, 3),
                     .value_size_max = VALUE_SIZE_DEFAULT}};
    command.keyspace.shard_count = (uint16_t)prng_between(&scenario->prng, 1, 3);
    const int err = cluster_name_set(&command.keyspace.name, bytes_of_text(KEYSPACE));
    Q_CHECK(err == Q_OK);
    (void)change_map(scenario, &command); /* A failure shows in the wait below. */
    run_for(scenario, IDLE_MS);
    if (!run_until(scenario, is_at_rest, "there is no keyspace")) {
        return false;
    }
    scenario->leaver = shard_at(scenario, 1)->replicas.nodes[0];
    scenario->witness = shard_at(scenario, 1)->replicas.nodes[1];
    if (run_request(scenario, scenario->witness, OP_SET, LEVEL_ALL) != REPLY_STATUS) {
        violation_report(scenario->violation, CHECKER, "a healthy shard takes no write");
    }
    run_for(scenario, IDLE_MS);
    return !scenario->violation->found;
}

void departures_run(uint64_t seed, struct violation *violation)
{
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x4445504152540002));
    const bool loses_a_write = prng_chance(&scenario->prng, 1, 2);
    struct node_options options = testnet_default_options();
    options.address_count = NODES;
    options.replication = 3;
    options.rejoin = true;
    options.dead_after_ms = loses_a_write ? IDLE_MS : PATIENCE_MS;
    options.own_replica_ms = prng_chance(&scenario->prng, 3, 4) ? 100 : 0;
    options.removed_wait_ms = draw_removed_wait_ms(&scenario->prng);
    options.seed = prng_next(&scenario->prng);
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    testnet_power_on_all(&scenario->testnet, scenario->storages, &scenario->prng, violation,
                         CHECKER);
    if (prepare(scenario)) {
        (loses_a_write ? lose_a_write : miss_the_drop)(scenario);
    }
    testnet_tear_down(&scenario->testnet, scenario->storages);
    heap_free(scenario);
}
