#include "sim/scenario/small_disks.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/cluster/version.h"
#include "db/machine/versions.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "node/raft/replica.h"
#include "node/router/map/map_change.h"
#include "sim/check/drops.h"
#include "sim/scenario/awaited_call.h"
#include "sim/world/clock.h"
#include "sim/world/storage/engine.h"
#include "sim/world/testnet_storage.h"

#define CHECKER     "small_disks"
#define KEYS        150
#define LONE_KEY    0 /* Leaderless; written at a small-disk node while that is cut off. */
#define KEPT_EVERY  7
#define VALUE_SIZE  2000
#define PATIENCE_MS 120000
#define FAULTS_MS   15000
#define WAIT_MS     5000
#define TTL_MS      30000

#define KIB           ((uint64_t)1024)
#define SEGMENT_SIZE  (8 * KIB)
#define MARGIN        (48 * KIB)
#define LARGE_DISK    (8192 * KIB)
#define COMPACTION_MS 700

struct small_disk {
    struct testnet_storage storage;
    struct scenario *scenario;
    node_id id;
    uint64_t size;
    uint64_t stored; /* The engine's rows, and the deleted ones that are not compacted yet. */
    uint64_t compact_at_ms;
    uint64_t heals_at_ms; /* The node is off or cut off until then; 0 = healthy. */
};

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct drops *drops;
    struct prng prng;
    node_id count;
    node_id small_count;     /* Nodes 1 to small_count have small disks. */
    size_t leaderless_count; /* Keys below this number are leaderless. */
    keyspace_id leaderless;
    uint32_t idle_after_ms;
    bool has_faults;
    unsigned outages_left; /* Each outage begins at a demotion or a drop. */
    node_id absent;        /* The node that is off until the others have returned, or NODE_NONE. */
    bool has_ttls;         /* Leaderless keys expire instead of being deleted. */
    int64_t ttl_ms;        /* For leaderless keys that are written now; 0 = none. */
    uint64_t versions[KEYS]; /* The seed of each key's value; 0 = deleted. */
    struct small_disk disks[SIM_NODES_MAX + 1];
    struct testnet testnet;
};

/* ---- disks ---- */

/* As with RocksDB, deleted rows go only if there is space to write the live ones again. */
static struct disk_usage measure(void *context)
{
    struct small_disk *disk = context;
    const uint64_t now_ms = disk->scenario->testnet.now_ms;
    const uint64_t live = sim_engine_size(disk->storage.engine);
    const uint64_t files = disk_used_bytes(disk->storage.disk);
    disk->stored = max_u64(disk->stored, live);
    if (files + disk->stored > disk->size) {
        violation_report(disk->scenario->violation, CHECKER, "node %u overflows its disk",
                         disk->id);
    }
    disk_reuse_space(disk->storage.disk, minus_u64(disk->size, disk->stored));
    if (now_ms >= disk->compact_at_ms && files + disk->stored + live <= disk->size) {
        disk->compact_at_ms = now_ms + COMPACTION_MS;
        disk->stored = live;
    }
    return (struct disk_usage){.free = minus_u64(disk->size, files + disk->stored),
                               .reserve = 2 * MARGIN + disk->stored,
                               .floor = MARGIN + disk->stored,
                               .data = disk->stored,
                               .margin = MARGIN,
                               .compaction_max = LARGE_DISK};
}

static uint64_t size_of(void *context, struct bytes from, struct bytes to)
{
    const struct small_disk *disk = context;
    return sim_engine_size_of(disk->storage.engine, from, to);
}

static bool is_stalled(void *context)
{
    (void)context;
    return false;
}

/* ---- faults ---- */

static bool has_no_violation(const struct scenario *scenario)
{
    return !scenario->violation->found;
}

static void heal(struct scenario *scenario, struct small_disk *disk)
{
    struct testnet *testnet = &scenario->testnet;
    disk->heals_at_ms = 0;
    testnet->places[disk->id].is_isolated = false;
    if (testnet_node(testnet, disk->id) != NULL || disk->id == scenario->absent) {
        return;
    }
    testnet_power_on(testnet, disk->id, &disk->storage, &scenario->prng, scenario->violation,
                     CHECKER);
    const struct disk_probe probe = {.context = disk,
                                     .measure = measure,
                                     .size_of = size_of,
                                     .is_stalled = is_stalled,
                                     .log_shrink_min = 2 * SEGMENT_SIZE,
                                     .idle_after_ms = scenario->idle_after_ms};
    if (has_no_violation(scenario)) {
        node_watch_disk(testnet_node(testnet, disk->id)->groups, &probe);
        leaderless_set_range_max(testnet_node(testnet, disk->id)->leaderless, SEGMENT_SIZE / 2);
        testnet_watch_links(testnet, disk->id);
    }
}

/* Cuts a node's power, isolates it, or delays its messages. The last node has the client, and keeps
 * its power. */
static void cut_power(struct scenario *scenario, node_id id)
{
    struct testnet *testnet = &scenario->testnet;
    const uint64_t until_ms = testnet->now_ms + prng_between(&scenario->prng, 1, 2000);
    const uint64_t kind = prng_below(&scenario->prng, 3);
    scenario->disks[id].heals_at_ms = until_ms;
    if (kind == 0 && id < scenario->count) {
        testnet_power_off(testnet, id, &scenario->disks[id].storage);
    } else if (kind == 1) {
        testnet->places[id].is_isolated = true;
    } else {
        for (node_id from = 1; from <= scenario->count; from++) {
            testnet->places[from].delayed_until_ms[id] = until_ms;
        }
    }
}

/* The asking node misses its first permission to drop, and asks again when another replica has just
 * fallen silent. */
static void strike_two(struct scenario *scenario, node_id asker)
{
    const node_id other =
        (node_id)prng_between(&scenario->prng, scenario->small_count + 1, scenario->count);
    scenario->testnet.places[asker].is_isolated = true;
    scenario->disks[asker].heals_at_ms = scenario->testnet.now_ms + 120;
    scenario->testnet.places[other].is_isolated = true;
    scenario->disks[other].heals_at_ms = scenario->testnet.now_ms + 1000;
}

/* The first outage leaves a learner that cannot catch up. The second outage ends the first, and
 * takes an up-to-date node down instead. The shard then needs a voter that may be empty, so the
 * small disks are enlarged. */
static void begin_outage(struct scenario *scenario, node_id affected)
{
    const node_id returning = scenario->absent;
    scenario->outages_left--;
    scenario->absent = returning == NODE_NONE ? affected : scenario->small_count + 1;
    testnet_power_off(&scenario->testnet, scenario->absent,
                      &scenario->disks[scenario->absent].storage);
    if (returning != NODE_NONE) {
        for (node_id id = 1; id <= scenario->small_count; id++) {
            scenario->disks[id].size = LARGE_DISK;
        }
        heal(scenario, &scenario->disks[returning]);
    }
}

static void step_scenario(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    testnet_step(&scenario->testnet);
    const node_id affected = drops_observe(scenario->drops);
    if (scenario->outages_left > 0 && affected != NODE_NONE && prng_chance(prng, 1, 2)) {
        begin_outage(scenario, affected);
    } else if (scenario->has_faults && affected != NODE_NONE && prng_chance(prng, 1, 3)) {
        strike_two(scenario, affected);
    } else if (scenario->has_faults && prng_chance(prng, 1, affected != NODE_NONE ? 2 : 5000)) {
        const bool is_aimed = affected != NODE_NONE && prng_chance(prng, 1, 2);
        cut_power(scenario, is_aimed ? affected : (node_id)prng_between(prng, 1, scenario->count));
    }
    for (node_id id = 1; id <= scenario->count; id++) {
        struct small_disk *disk = &scenario->disks[id];
        const struct node *node = testnet_node(&scenario->testnet, id);
        const char *error = "";
        if (node != NULL && node_health(node->ctx, &error) != Q_OK) {
            violation_report(scenario->violation, CHECKER, "node %u stops: %s", id, error);
        } else if (disk->heals_at_ms > 0 && scenario->testnet.now_ms >= disk->heals_at_ms) {
            heal(scenario, disk);
        }
    }
}

static void run_for(struct scenario *scenario, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && has_no_violation(scenario); i++) {
        step_scenario(scenario);
    }
}

static void set_faults(struct scenario *scenario, bool has_faults)
{
    scenario->has_faults = has_faults;
    scenario->testnet.loss_percent = has_faults ? (uint32_t)prng_below(&scenario->prng, 3) : 0;
    for (node_id id = 1; id <= scenario->count; id++) {
        heal(scenario, &scenario->disks[id]);
    }
}

/* ---- keys ---- */

struct pair {
    uint8_t name;
    uint8_t value[VALUE_SIZE];
    struct bytes args[2];
    struct request request;
};

/* The write that gives the key its version in the model. Values do not compress. */
static void make_write(const struct scenario *scenario, size_t key, struct pair *out)
{
    const bool exists = scenario->versions[key] != 0;
    struct prng prng;
    prng_init(&prng, scenario->versions[key]);
    struct writer w = writer_of(out->value, sizeof out->value);
    while (exists && writer_size(&w) < VALUE_SIZE) {
        write_u64(&w, prng_next(&prng));
    }
    out->name = (uint8_t)key;
    out->args[0] = bytes_of(&out->name, 1);
    out->args[1] = bytes_of(out->value, writer_size(&w));
    out->request = (struct request){
        .op = exists ? OP_SET : OP_DEL,
        .keyspace = key < scenario->leaderless_count ? scenario->leaderless : KEYSPACE_NONE,
        .level = key == LONE_KEY ? LEVEL_ONE : LEVEL_DEFAULT,
        .args = out->args,
        .arg_count = exists ? 2 : 1};
    if (key < scenario->leaderless_count && scenario->ttl_ms > 0) {
        out->request.flags |= REQUEST_EXPIRES;
        out->request.a = scenario->ttl_ms;
    }
}

/* Repeats the write until it is acknowledged. */
static void write_key(struct scenario *scenario, node_id at, size_t key, bool exists)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    struct pair pair;
    scenario->versions[key] = exists ? prng_next(&scenario->prng) | 1 : 0;
    make_write(scenario, key, &pair);
    while (has_no_violation(scenario)) {
        struct router *router = testnet_node(&scenario->testnet, at)->router;
        struct awaited_call call = {
            .request = {.request = pair.request, .done = awaited_call_answered, .owner = &call}};
        router_submit(router, &call.request);
        testnet_touch(&scenario->testnet, at);
        while (!call.is_done && has_no_violation(scenario)) {
            step_scenario(scenario);
        }
        router_cancel(router, &call.request);
        if (call.is_done && call.kind != REPLY_ERROR) {
            return;
        }
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "key %zu cannot be written", key);
        }
        run_for(scenario, 50);
    }
}

static bool holds_key(const struct scenario *scenario, const struct node *node, size_t key)
{
    struct pair pair;
    make_write(scenario, key, &pair);
    const struct route *route = groups_route(
        node->groups, node_group_of_key(node->ctx, pair.request.keyspace, pair.args[0]));
    bool holds = false;
    struct stored_version stored;
    if (route->leaderless != NULL &&
        stored_read(&route->leaderless->machine, pair.args[0], &stored) == Q_OK) {
        /* While a replica is down, expired values are freed only until no node lacks space. */
        const bool may_stay = scenario->absent != NODE_NONE && scenario->versions[key] == 0 &&
                              stored.record.version.expires != 0;
        holds = may_stay || bytes_equal(stored.record.value, pair.args[1]);
        stored_release(&route->leaderless->machine, &stored);
    } else if (route->replica != NULL && replica_is_running(route->replica) &&
               !replica_is_filling(route->replica)) {
        const struct request get = {.op = OP_GET, .args = pair.args, .arg_count = 1};
        struct buf reply = {0};
        holds = machine_read(&route->replica->machine, &get, &reply) == Q_OK;
        struct reader r = reader_of(buf_bytes(&reply));
        struct reply_item item = {0};
        holds = holds && reply_read(&r, &item) && bytes_equal(item.bytes, pair.args[1]);
        buf_deinit(&reply);
    }
    return holds;
}

/* Whether the node needs no more space, and has all keys as they were acknowledged. */
static bool has_returned(const struct scenario *scenario, node_id id)
{
    const struct node *node = testnet_node(&scenario->testnet, id);
    const struct disk_status status = node_disk_status(node->groups);
    bool has = status.level == DISK_OK && status.needed == 0;
    for (size_t key = 0; key < KEYS && has; key++) {
        has = holds_key(scenario, node, key);
    }
    return has;
}

/* ---- the scenario's steps ---- */

static void ignore(struct map_change *change)
{
    (void)change;
}

static void create_leaderless(struct scenario *scenario)
{
    const struct node *node = testnet_node(&scenario->testnet, scenario->count);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE};
    command.keyspace = (struct cluster_keyspace){.name = {"loose"},
                                                 .number = 1,
                                                 .shard_count = 1,
                                                 .replication = (uint8_t)scenario->count,
                                                 .value_size_max = VALUE_SIZE,
                                                 .placement = CLUSTER_PLACEMENT_SLOTS,
                                                 .engine = CLUSTER_ENGINE_LEADERLESS,
                                                 .floor = CLUSTER_LEVEL_ONE,
                                                 .level = CLUSTER_LEVEL_QUORUM};
    for (int i = 0; i < 20 && node_keyspace_by_number(node->ctx, 1) == NULL; i++) {
        struct map_change change = {.done = ignore};
        command.made_for = node_map(node->ctx)->version;
        router_change_map(node->router, &change, &command, 0);
        testnet_touch(&scenario->testnet, scenario->count);
        run_for(scenario, 1000);
        router_change_map_cancel(node->router, &change);
    }
    const struct cluster_keyspace *made = node_keyspace_by_number(node->ctx, 1);
    if (made == NULL) {
        violation_report(scenario->violation, CHECKER, "the keyspace is not created");
        return;
    }
    scenario->leaderless = made->id;
}

static void overfill(struct scenario *scenario)
{
    const uint64_t expires_at_ms =
        scenario->has_ttls ? scenario->testnet.now_ms + TTL_MS : UINT64_MAX;
    scenario->testnet.places[1].is_isolated = true;
    write_key(scenario, 1, LONE_KEY, true);
    scenario->ttl_ms = scenario->has_ttls ? TTL_MS : 0;
    if (prng_chance(&scenario->prng, 3, 4)) {
        set_faults(scenario, true);
    }
    for (size_t i = 1; i < KEYS; i++) {
        write_key(scenario, scenario->count, i * KEPT_EVERY % KEYS, true); /* Each key once. */
    }
    scenario->ttl_ms = 0;
    set_faults(scenario, false);
    run_for(scenario, WAIT_MS);
    for (node_id id = 1; id <= scenario->small_count; id++) {
        for (uint64_t waited_ms = 0;
             has_no_violation(scenario) && scenario->testnet.now_ms < expires_at_ms &&
             node_disk_status(testnet_node(&scenario->testnet, id)->groups).needed == 0;
             waited_ms += 100) {
            run_for(scenario, 100);
            if (waited_ms > PATIENCE_MS) {
                violation_report(scenario->violation, CHECKER, "node %u asks for no space", id);
            }
        }
    }
}

/* A key that is kept loses its TTL by a write that the full nodes miss. That write must survive the
 * expiry of their outdated value. */
static void delete_most(struct scenario *scenario)
{
    set_faults(scenario, true);
    for (size_t key = 1; key < KEYS; key++) {
        const bool is_kept = key % KEPT_EVERY == 0;
        const bool has_ttl = scenario->has_ttls && key < scenario->leaderless_count;
        if (has_ttl && !is_kept) {
            scenario->versions[key] = 0;
        } else if (has_ttl || !is_kept) {
            write_key(scenario, scenario->count, key, is_kept);
        }
    }
    const uint64_t until_ms = scenario->testnet.now_ms + (scenario->has_ttls ? TTL_MS : FAULTS_MS);
    const uint64_t pause_ms = prng_chance(&scenario->prng, 1, 2) ? 300 : FAULTS_MS;
    while (scenario->testnet.now_ms < until_ms && has_no_violation(scenario)) {
        const size_t key = KEPT_EVERY * prng_between(&scenario->prng, 1, (KEYS - 1) / KEPT_EVERY);
        write_key(scenario, scenario->count, key, true);
        run_for(scenario, pause_ms);
    }
    set_faults(scenario, false);
}

static void await_return(struct scenario *scenario, node_id id)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    while (has_no_violation(scenario) && !has_returned(scenario, id)) {
        const struct disk_status status =
            node_disk_status(testnet_node(&scenario->testnet, id)->groups);
        run_for(scenario, 1000);
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER,
                             "node %u does not return with all writes; it asks for %llu bytes", id,
                             (unsigned long long)status.needed);
        }
    }
}

/* A learner that cannot return must not keep another full node from returning. */
static void await_present(struct scenario *scenario)
{
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != scenario->absent) {
            await_return(scenario, id);
        }
    }
}

static void set_up(struct scenario *scenario)
{
    static const size_t LEADERLESS_COUNTS[] = {1, KEYS / 3, KEYS / 2, KEYS - KEPT_EVERY};
    struct prng *prng = &scenario->prng;
    scenario->count = prng_chance(prng, 2, 3) ? 3 : 5;
    scenario->small_count = scenario->count / 2;
    scenario->leaderless_count = LEADERLESS_COUNTS[prng_below(prng, 4)];
    /* A log that is never truncated could refill a dropped replica with all the deleted data. */
    const bool keeps_log = prng_chance(prng, 1, 2);
    scenario->idle_after_ms = keeps_log ? UINT32_MAX : 1000;
    struct node_options options = testnet_default_options();
    options.address_count = scenario->count;
    options.shard_count = (uint16_t)prng_between(prng, 1, 3);
    options.replication = (uint8_t)scenario->count;
    options.version_max = prng_chance(prng, 1, 5) ? CLUSTER_VERSION_MIN : 0;
    options.log_keep_bytes = keeps_log ? LARGE_DISK / 8 : 2 * SEGMENT_SIZE;
    options.wal_segment_size = SEGMENT_SIZE;
    options.append_size_max = SEGMENT_SIZE / 2;
    for (node_id id = 1; id <= scenario->count; id++) {
        const uint64_t size =
            id <= scenario->small_count ? prng_between(prng, 290, 480) * KIB : LARGE_DISK;
        scenario->disks[id] = (struct small_disk){.scenario = scenario, .id = id, .size = size};
    }
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    testnet_list_addresses(&scenario->testnet);
    scenario->testnet.redial_ms = 100;
    scenario->testnet.is_event_driven = true;
    scenario->drops = drops_new(&scenario->testnet, scenario->violation);
    set_faults(scenario, false);
}

uint64_t small_disks_run(uint64_t seed, struct violation *violation)
{
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x534D414C4C000002));
    set_up(scenario);
    scenario->has_ttls = seed % 3 == 0;
    write_key(scenario, scenario->count, KEYS - 1, true);
    if (has_no_violation(scenario)) {
        create_leaderless(scenario);
        overfill(scenario);
        static const unsigned OUTAGES[] = {0, 1, 2, 0};
        scenario->outages_left = scenario->small_count > 1 ? OUTAGES[seed % 4] : 0;
        delete_most(scenario);
    }
    scenario->outages_left = 0;
    await_present(scenario);
    if (scenario->absent != NODE_NONE) {
        scenario->absent = NODE_NONE;
        set_faults(scenario, false);
        await_present(scenario);
    }
    const uint64_t count = drops_count(scenario->drops);
    testnet_deinit(&scenario->testnet);
    drops_free(scenario->drops);
    for (node_id id = 1; id <= scenario->count; id++) {
        testnet_storage_deinit(&scenario->disks[id].storage);
    }
    heap_free(scenario);
    return count;
}
