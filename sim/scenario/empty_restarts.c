#include "sim/scenario/empty_restarts.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "compat/common/node/map_rebuild.h"
#include "db/map_buf.h"
#include "db/reply.h"
#include "node/control/membership/epoch_fence.h"
#include "node/groups/groups.h"
#include "node/router/map/map_change.h"
#include "sim/scenario/awaited_call.h"
#include "sim/world/clock.h"
#include "sim/world/draw.h"
#include "sim/world/testnet_storage.h"

#include <stdio.h>
#include <string.h>

#define CHECKER        "empty_restarts"
#define KEYSPACE       "dialect"
#define ROUNDS         2
#define KEYS_PER_ROUND 8
#define PATIENCE_MS    60000
/* Several times what a rebuild takes. */
#define AWAY_MS      2500
#define REBUILDS_MAX 64

struct machine_state {
    struct testnet_storage storage;
    struct testnet_storage old; /* The storage from before this round's first wipe. */
    bool is_wiped;              /* The machine was wiped in this round. */
    uint64_t map_version;       /* As last seen; 0 = none. */
    uint64_t map_hash;
};

struct rebuilt {
    uint64_t map_hash;
    uint64_t version;
    uint64_t base_version;
};

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    node_id count;
    node_id keeper; /* A node that is not wiped in this round. */
    uint64_t cluster_id;
    struct machine_state machines[SIM_NODES_MAX + 1];
    struct rebuilt rebuilds[REBUILDS_MAX];
    size_t rebuild_count;
    /* The key was written, and one of its replicas has survived since. */
    bool is_kept[ROUNDS * KEYS_PER_ROUND];
    struct map_change change;
    struct testnet testnet;
};

static node_id any_place(struct scenario *scenario)
{
    return (node_id)prng_between(&scenario->prng, 1, scenario->count);
}

/* ---- machines ---- */

static void power_off(struct scenario *scenario, node_id id)
{
    testnet_power_off(&scenario->testnet, id, &scenario->machines[id].storage);
    struct testnet_place *place = &scenario->testnet.places[id];
    memset(place->delayed_until_ms, 0, sizeof place->delayed_until_ms);
    place->paused_until_ms = 0;
}

static void wipe(struct scenario *scenario, node_id id)
{
    struct machine_state *machine = &scenario->machines[id];
    power_off(scenario, id);
    if (!machine->is_wiped) {
        testnet_storage_deinit(&machine->old);
        machine->old = machine->storage;
        machine->storage = (struct testnet_storage){0};
    }
    testnet_storage_deinit(&machine->storage);
    machine->is_wiped = true;
    machine->map_version = 0;
}

/* Does nothing if the node is running. */
static void start_node(struct scenario *scenario, node_id id)
{
    if (testnet_node(&scenario->testnet, id) == NULL) {
        testnet_power_on(&scenario->testnet, id, &scenario->machines[id].storage, &scenario->prng,
                         scenario->violation, CHECKER);
    }
}

/* ---- invariants ---- */

static uint64_t hash_of(const struct cluster_map *map)
{
    struct buf bytes = {0};
    map_append(&bytes, map, 0);
    const uint64_t hash = hash_bytes(buf_bytes(&bytes));
    buf_deinit(&bytes);
    return hash;
}

/* Checks a node that has gone from version `before` to the first map of a new epoch. The first node
 * to do so is the one that rebuilt the map. */
static void check_rebuilt(struct scenario *scenario, node_id id, uint64_t before)
{
    const struct machine_state *machine = &scenario->machines[id];
    for (size_t i = 0; i < scenario->rebuild_count; i++) {
        const struct rebuilt *rebuilt = &scenario->rebuilds[i];
        if (rebuilt->map_hash != machine->map_hash) {
            /* Nodes would take the deltas of one map for those of the other. */
            if (rebuilt->version == machine->map_version) {
                violation_report(scenario->violation, CHECKER, "two rebuilt maps have version %llu",
                                 (unsigned long long)rebuilt->version);
            }
            continue;
        }
        if (before > rebuilt->base_version && !machine->is_wiped) {
            violation_report(scenario->violation, CHECKER,
                             "the map was rebuilt from version %llu, and survivor %u has had %llu",
                             (unsigned long long)rebuilt->base_version, id,
                             (unsigned long long)before);
        }
        return;
    }
    if (scenario->rebuild_count == REBUILDS_MAX) {
        violation_report(scenario->violation, CHECKER, "the map is rebuilt again and again");
        return;
    }
    scenario->rebuilds[scenario->rebuild_count++] =
        (struct rebuilt){machine->map_hash, machine->map_version, before};
}

static void check_map(struct scenario *scenario, node_id id, const struct cluster_map *map)
{
    struct machine_state *machine = &scenario->machines[id];
    const uint64_t before = machine->map_version;
    machine->map_version = map->version;
    machine->map_hash = hash_of(map);
    scenario->cluster_id = scenario->cluster_id == 0 ? map->cluster_id : scenario->cluster_id;
    if (map->cluster_id != scenario->cluster_id) {
        violation_report(scenario->violation, CHECKER, "node %u has founded a second cluster", id);
    }
    if (before != 0 && map->version == cluster_epoch_term(map)) {
        check_rebuilt(scenario, id, before);
    }
    for (node_id other = 1; other <= scenario->count; other++) {
        const struct machine_state *beside = &scenario->machines[other];
        if (!machine->is_wiped && !beside->is_wiped && beside->map_version == map->version &&
            beside->map_hash != machine->map_hash) {
            violation_report(scenario->violation, CHECKER, "nodes %u and %u have two maps %llu", id,
                             other, (unsigned long long)map->version);
        }
    }
}

static void check_node(struct scenario *scenario, node_id id)
{
    const struct node *node = testnet_node(&scenario->testnet, id);
    const char *error = "";
    const int health = node_health(node->ctx, &error);
    if (health == Q_EGONE && scenario->machines[id].is_wiped) {
        /* The node has an old disk, or a new one that only lost nodes had admitted. It starts
         * over. */
        wipe(scenario, id);
        start_node(scenario, id);
    } else if (health != Q_OK) {
        violation_report(scenario->violation, CHECKER, "node %u stops: %s", id, error);
    } else if (node_map(node->ctx) != NULL &&
               node_map(node->ctx)->version != scenario->machines[id].map_version) {
        check_map(scenario, id, node_map(node->ctx));
    }
}

static void run_for(struct scenario *scenario, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && !scenario->violation->found; i++) {
        testnet_step(&scenario->testnet);
        for (node_id id = 1; id <= scenario->count; id++) {
            if (testnet_node(&scenario->testnet, id) != NULL) {
                check_node(scenario, id);
            }
        }
    }
}

/* ---- settling ---- */

static const struct cluster_keyspace *keyspace_of(const struct cluster_map *map)
{
    return cluster_map_keyspace_by_name(map, bytes_of_text(KEYSPACE));
}

static bool has_settled(const struct scenario *scenario)
{
    const struct cluster_map *map = node_map(testnet_node(&scenario->testnet, 1)->ctx);
    for (node_id id = 1; id <= scenario->count; id++) {
        const struct node *node = testnet_node(&scenario->testnet, id);
        if (map == NULL || !node_is_active(node->groups) ||
            node_map(node->ctx)->version != map->version || epoch_fence_holds_raft(node->control)) {
            return false;
        }
    }
    struct node_move_status moves;
    node_move_status(testnet_node(&scenario->testnet, 1)->control, &moves);
    return keyspace_of(map) != NULL && map->node_count == scenario->count &&
           cluster_map_normal_count(map) == scenario->count &&
           map->root.replicas.count == cluster_voters_wanted(scenario->count) &&
           moves.moving + moves.misplaced == 0;
}

static void await_convergence(struct scenario *scenario)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    while (!scenario->violation->found && !has_settled(scenario)) {
        run_for(scenario, 50);
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER,
                             "all %u nodes run, and are no whole cluster after a minute",
                             scenario->count);
        }
    }
}

/* ---- keys ---- */

static struct bytes key_of(size_t number, char out[16])
{
    return bytes_of(out, (size_t)snprintf(out, 16, "key%zu", number));
}

/* Repeats the request at random nodes until it is answered without an error. */
static enum reply_kind run_request(struct scenario *scenario,
                                   enum op op,
                                   enum level level,
                                   size_t number)
{
    char text[16];
    const struct bytes args[] = {key_of(number, text), bytes_of_text("value")};
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    struct awaited_call call = {.kind = REPLY_ERROR};
    while (call.kind == REPLY_ERROR && !scenario->violation->found) {
        struct node *node = testnet_node(&scenario->testnet, any_place(scenario));
        call = (struct awaited_call){.kind = REPLY_ERROR,
                                     .request = {.done = awaited_call_answered, .owner = &call}};
        call.request.request = (struct request){.op = op,
                                                .level = level,
                                                .keyspace = keyspace_of(node_map(node->ctx))->id,
                                                .args = args,
                                                .arg_count = op == OP_SET ? 2 : 1};
        router_submit(node->router, &call.request);
        do {
            run_for(scenario, 5);
        } while (!call.is_done && !scenario->violation->found);
        if (!call.is_done) {
            router_cancel(node->router, &call.request);
        } else if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "the shard of %s does not serve", text);
        }
    }
    return call.kind;
}

/* Returns the machines of the key's replicas, one bit each. */
static uint32_t holders_of(const struct scenario *scenario, size_t number)
{
    char text[16];
    const struct node *node = testnet_node(&scenario->testnet, 1);
    const struct cluster_map *map = node_map(node->ctx);
    const group_id group = node_group_of_key(node->ctx, keyspace_of(map)->id, key_of(number, text));
    uint32_t places = 0;
    for (node_id id = 1; id <= scenario->count; id++) {
        if (cluster_members_have(&cluster_map_shard(map, group)->replicas,
                                 node_self(testnet_node(&scenario->testnet, id)->ctx))) {
            places |= UINT32_C(1) << id;
        }
    }
    return places;
}

static void expect_keys(struct scenario *scenario, const uint32_t *holders, size_t count)
{
    uint32_t intact = 0;
    for (node_id id = 1; id <= scenario->count; id++) {
        intact |= scenario->machines[id].is_wiped ? 0 : UINT32_C(1) << id;
    }
    for (size_t i = 0; i < count && !scenario->violation->found; i++) {
        scenario->is_kept[i] = scenario->is_kept[i] && (holders[i] & intact) != 0;
        if (holders_of(scenario, i) != holders[i]) {
            violation_report(scenario->violation, CHECKER, "key%zu is on other machines now", i);
        }
        if (run_request(scenario, OP_GET, LEVEL_ONE, i) != REPLY_BULK && scenario->is_kept[i]) {
            violation_report(scenario->violation, CHECKER,
                             "key%zu is lost, though a replica of it has survived", i);
        }
    }
}

/* ---- a round ---- */

static void ignore(struct map_change *change)
{
    (void)change;
}

/* The doomed nodes change the map if they can, while their messages to the survivors are held
 * back. */
static void fork_map(struct scenario *scenario, const bool *is_doomed, node_id at)
{
    for (node_id from = 1; from <= scenario->count; from++) {
        for (node_id to = 1; to <= scenario->count && is_doomed[from]; to++) {
            scenario->testnet.places[from].delayed_until_ms[to] =
                is_doomed[to] ? 0 : TESTNET_PARKED;
        }
    }
    struct node *node = testnet_node(&scenario->testnet, at);
    const struct cluster_keyspace *keyspace = keyspace_of(node_map(node->ctx));
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.value_size_max--;
    scenario->change = (struct map_change){.done = ignore};
    router_change_map(node->router, &scenario->change, &command, 0);
    run_for(scenario, AWAY_MS);
    router_change_map_cancel(node->router, &scenario->change);
}

/* Delivers the held-back messages to a survivor just after its promise for the rebuild, and delays
 * that survivor's own messages for a while. */
static void deliver_stale_messages(struct scenario *scenario, node_id survivor)
{
    for (int i = 0;
         i < AWAY_MS &&
         map_rebuild_promise(testnet_node(&scenario->testnet, survivor)->control)->count == 0;
         i++) {
        run_for(scenario, 1);
    }
    run_for(scenario, prng_below(&scenario->prng, 20));
    for (node_id to = 1; to <= scenario->count; to++) {
        scenario->testnet.places[survivor].delayed_until_ms[to] = scenario->testnet.now_ms + 300;
    }
    testnet_release(&scenario->testnet, survivor);
}

static void keep_node_down(struct scenario *scenario, node_id survivor)
{
    if (prng_chance(&scenario->prng, 1, 2)) {
        power_off(scenario, survivor);
    } else {
        scenario->testnet.places[survivor].paused_until_ms = scenario->testnet.now_ms + AWAY_MS;
    }
    const size_t before = scenario->rebuild_count;
    run_for(scenario, AWAY_MS);
    if (scenario->rebuild_count != before) {
        violation_report(scenario->violation, CHECKER,
                         "the map was rebuilt while member %u had not answered", survivor);
    }
    start_node(scenario, survivor);
}

static void bring_old_disk_back(struct scenario *scenario, node_id id)
{
    struct machine_state *machine = &scenario->machines[id];
    if (machine->is_wiped && machine->old.disk != NULL) {
        wipe(scenario, id);
        machine->storage = machine->old;
        machine->old = (struct testnet_storage){0};
    }
}

static void inject_faults(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    const node_id id = any_place(scenario);
    switch (prng_below(prng, 6)) {
    case 0: power_off(scenario, id); break;
    case 1:
        if (id != scenario->keeper) {
            wipe(scenario, id);
        }
        break;
    case 2: bring_old_disk_back(scenario, id); break;
    case 3: scenario->testnet.loss_percent = (uint32_t)prng_below(prng, 30); break;
    case 4: testnet_release(&scenario->testnet, id); break;
    default: {
        const uint64_t until_ms = scenario->testnet.now_ms + prng_below(prng, 1000);
        scenario->testnet.places[id].delayed_until_ms[any_place(scenario)] = until_ms;
    }
    }
    start_node(scenario, id);
    run_for(scenario, prng_below(prng, 400));
}

static void lose_disks(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    bool is_doomed[SIM_NODES_MAX + 1] = {false};
    scenario->keeper = any_place(scenario);
    const node_id victim = scenario->keeper % scenario->count + 1;
    node_id last_survivor = scenario->keeper;
    for (node_id id = 1; id <= scenario->count; id++) {
        is_doomed[id] = id == victim || (id != scenario->keeper && prng_chance(prng, 3, 5));
        last_survivor = is_doomed[id] ? last_survivor : id;
    }
    const uint64_t plot = prng_below(prng, 4);
    if (plot < 2) {
        fork_map(scenario, is_doomed, victim);
    }
    for (node_id id = 1; id <= scenario->count; id++) {
        if (is_doomed[id]) {
            wipe(scenario, id);
            start_node(scenario, id);
        }
    }
    const bool has_other_survivor = last_survivor != scenario->keeper;
    if (plot < 2) {
        deliver_stale_messages(scenario, last_survivor);
    } else if (plot == 2 && has_other_survivor) {
        keep_node_down(scenario, last_survivor);
    }
    for (uint64_t left = prng_below(prng, 10); left > 0 && !scenario->violation->found; left--) {
        inject_faults(scenario);
    }
    scenario->testnet.loss_percent = 0;
    for (node_id id = 1; id <= scenario->count; id++) {
        testnet_release(&scenario->testnet, id);
    }
}

static void play_round(struct scenario *scenario, size_t round)
{
    const size_t count = (round + 1) * KEYS_PER_ROUND;
    uint32_t holders[ROUNDS * KEYS_PER_ROUND] = {0};
    for (node_id id = 1; id <= scenario->count; id++) {
        scenario->machines[id].is_wiped = false;
    }
    for (size_t i = 0; i < count && !scenario->violation->found; i++) {
        holders[i] = holders_of(scenario, i);
        if (!scenario->is_kept[i]) {
            scenario->is_kept[i] = run_request(scenario, OP_SET, LEVEL_ALL, i) != REPLY_ERROR;
        }
    }
    if (!scenario->violation->found) {
        lose_disks(scenario);
        run_for(scenario, 1000); /* Until nothing is delayed any more. */
        await_convergence(scenario);
        expect_keys(scenario, holders, count);
    }
}

static void set_options(struct scenario *scenario, struct node_options *out)
{
    const bool is_sharded = prng_chance(&scenario->prng, 1, 2);
    *out = testnet_default_options();
    out->address_count = scenario->count;
    out->boots_by_majority = true;
    out->rejoin = true;
    out->joins_formed = true;
    out->founds_anew = true;
    out->rebuilds_map = true;
    out->invited_only = !is_sharded;
    out->gives_up_lost = !is_sharded;
    out->watch_ms = is_sharded ? 100 : 0;
    out->replication = is_sharded ? 3 : 0;
    out->dead_after_ms = 2000;
    out->removed_wait_ms = draw_removed_wait_ms(&scenario->prng);
    out->seed = prng_next(&scenario->prng);
    out->own.has_guests = true;
    out->own.keyspace = (struct cluster_keyspace){
        .number = CLUSTER_NUMBER_NONE,
        .engine = CLUSTER_ENGINE_LEADERLESS,
        .placement = CLUSTER_PLACEMENT_MOD,
        .level = CLUSTER_LEVEL_CAUSAL,
        .floor = CLUSTER_LEVEL_ONE,
        .shard_count = (uint16_t)prng_between(&scenario->prng, 1, scenario->count / 2),
        .value_size_max = VALUE_SIZE_DEFAULT};
    const int err = cluster_name_set(&out->own.keyspace.name, bytes_of_text(KEYSPACE));
    Q_CHECK(err == Q_OK);
    for (node_id id = 1; id <= scenario->count; id++) {
        struct own_shard *shard = &out->own.shards[(id - 1) % out->own.keyspace.shard_count];
        shard->places[shard->count++] = (uint8_t)(id - 1);
    }
}

uint64_t empty_restarts_run(uint64_t seed, struct violation *violation)
{
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    struct node_options options;
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x454D505459000002));
    scenario->count = (node_id)prng_between(&scenario->prng, 2, 6);
    set_options(scenario, &options);
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    testnet_list_addresses(&scenario->testnet);
    for (node_id id = 1; id <= scenario->count; id++) {
        start_node(scenario, id);
    }
    await_convergence(scenario);
    for (size_t round = 0; round < ROUNDS && !violation->found; round++) {
        play_round(scenario, round);
    }
    for (node_id id = 1; id <= scenario->count; id++) {
        power_off(scenario, id);
        testnet_storage_deinit(&scenario->machines[id].storage);
        testnet_storage_deinit(&scenario->machines[id].old);
    }
    testnet_deinit(&scenario->testnet);
    const uint64_t rebuilds = scenario->rebuild_count;
    heap_free(scenario);
    return rebuilds;
}
