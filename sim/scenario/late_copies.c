#include "sim/scenario/late_copies.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/machine/versions.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/storage/expired_values.h"
#include "node/links/peers.h"
#include "node/router/map/map_change.h"
#include "sim/scenario/awaited_call.h"
#include "sim/world/clock.h"
#include "sim/world/testnet_storage.h"

#define CHECKER    "late_copies"
#define KEYS       8
#define FILLER_KEY KEYS /* Not checked; its writes cause heartbeats and fill the log. */
#define VALUE_SIZE 500
#define TTL_MS     5000
/* Each replica waits this much longer than the previous one to write a copy. */
#define COPY_MS     2000
#define PATIENCE_MS 60000
#define RESERVE     ((uint64_t)4 << 20)
/* The number that a later SET writes. Each increment of a key adds another bit below it. */
#define BASE ((int64_t)1 << 40)

struct key {
    int64_t acknowledged; /* The bits that the value must have. */
    int64_t attempted;    /* The bits that the value may have. */
    unsigned increment_count;
    bool had_copy;
};

struct machine_place {
    struct testnet_storage storage;
    bool is_short;
    /* Peers that it hears, but whose streamed writes it ignores. */
    bool ignores[SIM_NODES_MAX + 1];
};

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    node_id count;
    node_id copier; /* The replica that misses the later writes, and so writes empty copies. */
    keyspace_id keyspace;
    struct key keys[KEYS];
    struct machine_place places[SIM_NODES_MAX + 1];
    struct testnet testnet;
};

/* ---- machines ---- */

static struct disk_usage measure(void *context)
{
    const struct machine_place *place = context;
    return (struct disk_usage){.free = place->is_short ? RESERVE * 3 / 4 : 100 * RESERVE,
                               .reserve = RESERVE,
                               .floor = RESERVE / 2};
}

static uint64_t no_size(void *context, struct bytes from, struct bytes to)
{
    (void)context;
    (void)from;
    (void)to;
    return 0;
}

static bool never_stalls(void *context)
{
    (void)context;
    return false;
}

static bool has_no_violation(const struct scenario *scenario)
{
    return !scenario->violation->found;
}

static void restart(struct scenario *scenario, node_id id)
{
    struct machine_place *place = &scenario->places[id];
    testnet_power_off(&scenario->testnet, id, &place->storage);
    testnet_power_on(&scenario->testnet, id, &place->storage, &scenario->prng, scenario->violation,
                     CHECKER);
    const struct disk_probe probe = {
        .context = place, .measure = measure, .size_of = no_size, .is_stalled = never_stalls};
    if (has_no_violation(scenario)) {
        node_watch_disk(testnet_node(&scenario->testnet, id)->groups, &probe);
    }
}

static void renew_delays(struct scenario *scenario, node_id id)
{
    const struct node *node = testnet_node(&scenario->testnet, id);
    for (node_id from = 1; from <= scenario->count; from++) {
        struct peer *peer = links_peer(node->links, from);
        if (peer != NULL) {
            delayed_writes_hide_until(peer, scenario->places[id].ignores[from] ? UINT64_MAX : 0);
        }
    }
}

static void run_for(struct scenario *scenario, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && has_no_violation(scenario); i++) {
        for (node_id id = 1; id <= scenario->count; id++) {
            renew_delays(scenario, id);
        }
        testnet_step(&scenario->testnet);
    }
}

static node_id any_node(struct scenario *scenario)
{
    return (node_id)prng_between(&scenario->prng, 1, scenario->count);
}

static node_id any_but_copier(struct scenario *scenario)
{
    const node_id id = (node_id)prng_between(&scenario->prng, 1, scenario->count - 1);
    return id < scenario->copier ? id : id + 1;
}

static void delay_streams_to_copier(struct scenario *scenario, bool delays)
{
    for (node_id id = 1; id <= scenario->count; id++) {
        scenario->places[scenario->copier].ignores[id] = delays && id != scenario->copier;
    }
}

static void delay_streams_from_copier(struct scenario *scenario, bool delays)
{
    for (node_id id = 1; id <= scenario->count; id++) {
        scenario->places[id].ignores[scenario->copier] = delays && id != scenario->copier;
    }
}

/* ---- clients ---- */

/* Sends one attempt; an empty `value` is left out. Returns true if the request was acknowledged. */
static bool try_request(
    struct scenario *scenario, node_id at, struct request request, size_t key, struct bytes value)
{
    if (!has_no_violation(scenario)) {
        return false;
    }
    const uint8_t name = (uint8_t)key;
    const struct bytes args[] = {bytes_of(&name, 1), value};
    request.keyspace = scenario->keyspace;
    request.args = args;
    request.arg_count = value.size > 0 ? 2 : 1;
    struct router *router = testnet_node(&scenario->testnet, at)->router;
    struct awaited_call call = {
        .request = {.request = request, .done = awaited_call_answered, .owner = &call}};
    router_submit(router, &call.request);
    testnet_touch(&scenario->testnet, at);
    while (!call.is_done && has_no_violation(scenario)) {
        run_for(scenario, 1);
    }
    router_cancel(router, &call.request);
    return call.is_done && call.kind != REPLY_ERROR;
}

/* Sends a request that meets no fault, and so must succeed. */
static void require(
    struct scenario *scenario, node_id at, struct request request, size_t key, struct bytes value)
{
    if (!try_request(scenario, at, request, key, value) && has_no_violation(scenario)) {
        violation_report(scenario->violation, CHECKER, "node %u refuses operation %d on key %zu",
                         at, (int)request.op, key);
    }
}

static struct bytes large_value(void)
{
    static const uint8_t zeros[VALUE_SIZE];
    return bytes_of(zeros, sizeof zeros);
}

static bool write_filler(struct scenario *scenario, node_id at, enum level level)
{
    const struct request set = {.op = OP_SET, .level = level};
    return try_request(scenario, at, set, FILLER_KEY, large_value());
}

/* A replica refuses an increment while it shows the large value. So each acknowledged increment
 * follows a deletion, a SET or the expiry, and must not be lost. */
static void increment_some(struct scenario *scenario, node_id at)
{
    for (size_t i = 0; i < KEYS; i++) {
        struct key *key = &scenario->keys[i];
        const struct request increment = {
            .op = OP_INCRBY, .level = LEVEL_ONE, .a = (int64_t)1 << key->increment_count};
        if (prng_chance(&scenario->prng, 1, 2)) {
            key->increment_count++;
            key->attempted |= increment.a;
            key->acknowledged |=
                try_request(scenario, at, increment, i, (struct bytes){0}) ? increment.a : 0;
        }
    }
}

static void replace_some(struct scenario *scenario)
{
    for (size_t i = 0; i < KEYS; i++) {
        const uint64_t kind = prng_below(&scenario->prng, 4);
        const struct request write = {.op = kind == 1 ? OP_SET : OP_DEL, .level = LEVEL_ONE};
        uint8_t number[24];
        const size_t size = write.op == OP_SET ? bytes_from_int64(BASE, number) : 0;
        if (kind != 0) {
            require(scenario, any_but_copier(scenario), write, i, bytes_of(number, size));
        }
        scenario->keys[i].acknowledged = write.op == OP_SET ? BASE : 0;
        scenario->keys[i].attempted = scenario->keys[i].acknowledged;
    }
}

/* ---- checks ---- */

/* The number that the node's replica shows; 0 = nothing, -1 = anything else. */
static int64_t number_at(struct scenario *scenario, node_id id, size_t key)
{
    const struct node *node = testnet_node(&scenario->testnet, id);
    const uint8_t name = (uint8_t)key;
    struct leaderless_replica *replica = groups_leaderless(
        node->groups, node_group_of_key(node->ctx, scenario->keyspace, bytes_of(&name, 1)));
    struct stored_version stored;
    if (replica == NULL || stored_read(&replica->machine, bytes_of(&name, 1), &stored) != Q_OK) {
        return -1;
    }
    struct crdt_view view;
    crdt_store_view(&stored.record,
                    hlc_from_ms(scenario->testnet.wall_ms + scenario->testnet.now_ms), &view);
    char text[24];
    int64_t number = 0;
    if (view.kind != CRDT_NOTHING && !bytes_to_int64(crdt_text(&view, text), &number)) {
        number = -1;
    }
    scenario->keys[key].had_copy |= expired_values_emptied_at(&stored.record) != 0;
    stored_release(&replica->machine, &stored);
    return number;
}

/* The first node whose value lacks a write or differs from that of node 1; NODE_NONE if none. */
static node_id find_wrong_replica(struct scenario *scenario, size_t i)
{
    const struct key *key = &scenario->keys[i];
    for (node_id id = 1; id <= scenario->count; id++) {
        const int64_t number = number_at(scenario, id, i);
        if ((key->acknowledged & ~number) != 0 || (number & ~key->attempted) != 0 ||
            number != number_at(scenario, 1, i)) {
            return id;
        }
    }
    return NODE_NONE;
}

static void await_agreement(struct scenario *scenario, size_t key)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    while (has_no_violation(scenario)) {
        const node_id id = find_wrong_replica(scenario, key);
        if (id == NODE_NONE) {
            return;
        }
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER,
                             "key %zu is %llx on node %u and %llx on node 1; %llx was acknowledged",
                             key, (unsigned long long)number_at(scenario, id, key), id,
                             (unsigned long long)number_at(scenario, 1, key),
                             (unsigned long long)scenario->keys[key].acknowledged);
        }
        run_for(scenario, 100);
    }
}

/* ---- the scenario's steps ---- */

static void set_up(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    scenario->count = prng_chance(prng, 3, 4) ? 3 : 4;
    scenario->copier = any_node(scenario);
    struct node_options options = testnet_default_options();
    options.address_count = scenario->count;
    options.shard_count = 1;
    options.replication = 3;
    options.log_keep_bytes =
        prng_chance(prng, 1, 2) ? (uint64_t)4 * VALUE_SIZE : options.log_keep_bytes;
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    testnet_list_addresses(&scenario->testnet);
    scenario->testnet.is_event_driven = true;
    for (node_id id = 1; id <= scenario->count && has_no_violation(scenario); id++) {
        restart(scenario, id);
    }
}

static void forget_change(struct map_change *change)
{
    (void)change;
}

static void create_keyspace(struct scenario *scenario)
{
    const struct node *node = testnet_node(&scenario->testnet, 1);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .keyspace = {.name = {"expiring"},
                     .number = 1,
                     .engine = CLUSTER_ENGINE_LEADERLESS,
                     .placement = CLUSTER_PLACEMENT_SLOTS,
                     .shard_count = (uint16_t)prng_between(&scenario->prng, 1, 2),
                     .replication = (uint8_t)scenario->count,
                     .value_size_max = VALUE_SIZE,
                     .level = CLUSTER_LEVEL_ONE,
                     .floor = CLUSTER_LEVEL_ONE}};
    while (has_no_violation(scenario)) {
        struct map_change change = {.done = forget_change};
        if (scenario->keyspace == KEYSPACE_NONE && node_map(node->ctx) != NULL) {
            command.made_for = node_map(node->ctx)->version;
            router_change_map(node->router, &change, &command, 0);
            testnet_touch(&scenario->testnet, 1);
            run_for(scenario, 1000);
            router_change_map_cancel(node->router, &change);
            const struct cluster_keyspace *made = node_keyspace_by_number(node->ctx, 1);
            scenario->keyspace = made != NULL ? made->id : KEYSPACE_NONE;
        }
        run_for(scenario, 1000);
        if (scenario->keyspace != KEYSPACE_NONE && write_filler(scenario, 1, LEVEL_ALL)) {
            return;
        }
        if (scenario->testnet.now_ms >= PATIENCE_MS) {
            violation_report(scenario->violation, CHECKER, "the keyspace takes no writes");
        }
    }
}

/* Writes keys that the copier misses. The other replicas then receive later heartbeats from the
 * copier, so that those writes can become stable as soon as the copier has them. */
static void write_past_copier(struct scenario *scenario)
{
    const struct request set = {
        .op = OP_SET, .level = LEVEL_ALL, .flags = REQUEST_EXPIRES, .a = TTL_MS};
    for (size_t i = 0; i < KEYS; i++) {
        require(scenario, any_node(scenario), set, i, large_value());
    }
    run_for(scenario, 200);
    delay_streams_to_copier(scenario, true);
    replace_some(scenario);
    (void)write_filler(scenario, scenario->copier, LEVEL_ONE); /* Only its side effects matter. */
    run_for(scenario, 1000);
}

static void restart_maybe(struct scenario *scenario, node_id id)
{
    if (has_no_violation(scenario) && prng_chance(&scenario->prng, 1, 3)) {
        restart(scenario, id);
    }
    run_for(scenario, prng_below(&scenario->prng, 1500));
}

static void write_copies(struct scenario *scenario)
{
    delay_streams_from_copier(scenario, prng_chance(&scenario->prng, 7, 8));
    const node_id short_node =
        prng_chance(&scenario->prng, 3, 4) ? scenario->copier : any_node(scenario);
    scenario->places[short_node].is_short = true;
    run_for(scenario, TTL_MS + (uint64_t)scenario->copier * COPY_MS);
    scenario->places[short_node].is_short = false;
    for (size_t i = 0; i < KEYS && has_no_violation(scenario); i++) {
        (void)number_at(scenario, scenario->copier, i); /* Sets had_copy. */
    }
    run_for(scenario, 1200);
    for (uint64_t left = prng_below(&scenario->prng, 2) * 12; left > 0; left--) {
        (void)write_filler(scenario, scenario->copier, LEVEL_ONE); /* May truncate the log. */
        run_for(scenario, 200);
    }
}

/* Reads repair the replicas that lack the empty copy. The reads may fail under the faults. */
static void read_some(struct scenario *scenario)
{
    const struct request get = {.op = OP_GET, .level = LEVEL_QUORUM};
    for (uint64_t left = prng_below(&scenario->prng, 3); left > 0; left--) {
        const size_t key = prng_below(&scenario->prng, KEYS);
        (void)try_request(scenario, any_node(scenario), get, key, (struct bytes){0});
    }
}

static void run_story(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    write_past_copier(scenario);
    const node_id counting = any_but_copier(scenario);
    scenario->testnet.places[counting].is_isolated = prng_chance(prng, 3, 4);
    increment_some(scenario, counting);
    write_copies(scenario);
    restart_maybe(scenario, scenario->copier);
    delay_streams_to_copier(scenario, false);
    run_for(scenario, prng_below(prng, 5000));
    restart_maybe(scenario, any_node(scenario));
    read_some(scenario);
    if (prng_chance(prng, 1, 3)) {
        increment_some(scenario, any_node(scenario));
    }
    scenario->testnet.places[counting].is_isolated &= prng_chance(prng, 3, 4);
    delay_streams_from_copier(scenario, false);
    run_for(scenario, prng_below(prng, 3000));
    scenario->testnet.places[counting].is_isolated = false;
    restart_maybe(scenario, any_node(scenario));
    run_for(scenario, 3000);
    for (size_t i = 0; i < KEYS; i++) {
        await_agreement(scenario, i);
    }
    increment_some(scenario, any_node(scenario));
    run_for(scenario, 2000);
}

uint64_t late_copies_run(uint64_t seed, struct violation *violation)
{
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x434F504945530002));
    set_up(scenario);
    create_keyspace(scenario);
    run_story(scenario);
    uint64_t count = 0;
    for (size_t i = 0; i < KEYS; i++) {
        await_agreement(scenario, i);
        count += scenario->keys[i].had_copy && scenario->keys[i].acknowledged % BASE != 0;
    }
    testnet_deinit(&scenario->testnet);
    for (node_id id = 1; id <= scenario->count; id++) {
        testnet_storage_deinit(&scenario->places[id].storage);
    }
    heap_free(scenario);
    return count;
}
