#include "sim/scenario/disk_pressure.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/raft/stall_keepalive.h"
#include "node/router/map/map_change.h"
#include "sim/world/clock.h"
#include "sim/world/storage/disk.h"
#include "sim/world/storage/engine.h"
#include "sim/world/testnet.h"

#define CHECKER     "disk_pressure"
#define ROUNDS      3
#define KEYS        6 /* The odd ones are in the leaderless keyspace. */
#define VALUE_SIZE  3000
#define PATIENCE_MS 60000
#define SETTLE_MS   1200 /* Time for two disk reports from each node. */

#define SEGMENT_SIZE ((uint64_t)8 * 1024)
#define LOG_MIN      (4 * SEGMENT_SIZE)
#define FLOOR        ((uint64_t)1 << 20)
#define RESERVE      (16 * FLOOR)

/* A value is the number of its write; 0 = the key is deleted. */
struct key {
    uint64_t value;
    bool is_known; /* No write to the key has ended in doubt. */
};

struct machine_disk {
    struct disk *disk; /* Owned, as is the engine. */
    struct engine *engine;
    const struct testnet *testnet;
    uint64_t free;
    uint64_t data; /* The size that the probe reports. With a large one, flushes are deferred. */
    uint64_t stalled_until_ms;
};

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    node_id count;
    keyspace_id leaderless;
    uint64_t writes;
    uint64_t refusals;
    struct key keys[KEYS];
    struct machine_disk machines[SIM_NODES_MAX + 1];
    struct testnet testnet;
};

/* ---- machines ---- */

static struct node *node_at(const struct scenario *scenario, node_id id)
{
    return scenario->testnet.places[id].node;
}

static node_id any_node(struct scenario *scenario)
{
    return (node_id)prng_between(&scenario->prng, 1, scenario->count);
}

static struct disk_usage measure(void *context)
{
    const struct machine_disk *machine = context;
    return (struct disk_usage){
        .free = machine->free, .data = machine->data, .reserve = RESERVE, .floor = FLOOR};
}

static bool is_stalled(void *context)
{
    const struct machine_disk *machine = context;
    return machine->testnet->now_ms < machine->stalled_until_ms;
}

static void power_on(struct scenario *scenario, node_id id)
{
    struct machine_disk *machine = &scenario->machines[id];
    disk_boot(machine->disk);
    sim_engine_power_on(machine->engine);
    scenario->testnet.options.seed = prng_next(&scenario->prng);
    char error[512] = "";
    if (testnet_start(&scenario->testnet, id, disk_files(machine->disk), machine->engine, error,
                      sizeof error) != Q_OK) {
        violation_report(scenario->violation, CHECKER, "node %u does not start: %s", id, error);
        return;
    }
    const struct disk_probe probe = {.context = machine,
                                     .measure = measure,
                                     .is_stalled = is_stalled,
                                     .log_shrink_min = LOG_MIN,
                                     .idle_after_ms = 300,
                                     .patience_ms = 200};
    node_watch_disk(node_at(scenario, id)->groups, &probe);
}

static void cut_power(struct scenario *scenario, node_id id)
{
    disk_power_loss(scenario->machines[id].disk);
    sim_engine_power_off(scenario->machines[id].engine);
    testnet_stop(&scenario->testnet, id);
}

static bool has_no_violation(const struct scenario *scenario)
{
    return !scenario->violation->found;
}

static void run_for(struct scenario *scenario, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && has_no_violation(scenario); i++) {
        testnet_step(&scenario->testnet);
        for (node_id id = 1; id <= scenario->count; id++) {
            const char *error = "";
            if (node_health(node_at(scenario, id)->ctx, &error) != Q_OK) {
                violation_report(scenario->violation, CHECKER, "node %u stops: %s", id, error);
            }
        }
    }
}

/* ---- requests ---- */

enum outcome { OUTCOME_NONE, OUTCOME_DONE, OUTCOME_NO_SPACE, OUTCOME_REFUSED, OUTCOME_UNKNOWN };

struct call {
    struct node_request request;
    enum outcome outcome;
    uint64_t value;
};

static void on_reply(struct node_request *request, struct bytes reply)
{
    struct call *call = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item); /* A malformed reply counts as an error. */
    struct reader value = reader_of(item.bytes);
    call->value = item.kind == REPLY_BULK ? read_u64(&value) : 0;
    call->outcome = item.kind != REPLY_ERROR                  ? OUTCOME_DONE
                    : reply_is_error(reply, "NOSPACE")        ? OUTCOME_NO_SPACE
                    : reply_is_error(reply, "OUTCOMEUNKNOWN") ? OUTCOME_UNKNOWN
                                                              : OUTCOME_REFUSED;
}

static keyspace_id keyspace_of(const struct scenario *scenario, size_t key)
{
    return key % 2 == 1 ? scenario->leaderless : KEYSPACE_NONE;
}

/* Sends one request to a random node, and checks or updates the model of the key. */
static enum outcome try_request(struct scenario *scenario, enum op op, size_t key)
{
    const uint8_t name = (uint8_t)('a' + key);
    uint8_t value[VALUE_SIZE] = {0};
    struct writer w = writer_of(value, sizeof value);
    write_u64(&w, ++scenario->writes);
    const struct bytes args[] = {bytes_of(&name, 1), bytes_of(value, sizeof value)};
    struct call call = {.request = {.done = on_reply, .owner = &call}};
    call.request.request = (struct request){.op = op,
                                            .keyspace = keyspace_of(scenario, key),
                                            .args = args,
                                            .arg_count = op == OP_SET ? 2 : 1};
    struct node *node = node_at(scenario, any_node(scenario));
    router_submit(node->router, &call.request);
    do {
        run_for(scenario, 2);
    } while (call.outcome == OUTCOME_NONE && has_no_violation(scenario));
    router_cancel(node->router, &call.request);
    struct key *model = &scenario->keys[key];
    scenario->refusals += call.outcome == OUTCOME_NO_SPACE;
    if (op != OP_SET && call.outcome == OUTCOME_NO_SPACE) {
        violation_report(scenario->violation, CHECKER, "%s is refused", op_infos[op].name);
    } else if (op != OP_GET) {
        model->is_known = model->is_known && call.outcome != OUTCOME_UNKNOWN;
        const uint64_t written = op == OP_SET ? scenario->writes : 0;
        model->value = call.outcome == OUTCOME_DONE ? written : model->value;
    } else if (call.outcome == OUTCOME_DONE && model->is_known && call.value != model->value) {
        violation_report(scenario->violation, CHECKER, "key %c has write %llu instead of %llu",
                         name, (unsigned long long)call.value, (unsigned long long)model->value);
    }
    return call.outcome;
}

static void retry_until_done(struct scenario *scenario, enum op op, size_t key, enum outcome wanted)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    while (has_no_violation(scenario)) {
        const enum outcome outcome = try_request(scenario, op, key);
        if (outcome == wanted) {
            return;
        }
        if (outcome == OUTCOME_DONE) {
            violation_report(scenario->violation, CHECKER,
                             "key %zu was written though no majority of its shard has room", key);
        } else if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "%s of key %zu is not answered as due",
                             op_infos[op].name, key);
        }
        run_for(scenario, 20);
    }
}

static bool has_room(const struct scenario *scenario, size_t key)
{
    const uint8_t name = (uint8_t)('a' + key);
    const struct node *node = node_at(scenario, 1);
    const group_id group =
        node_group_of_key(node->ctx, keyspace_of(scenario, key), bytes_of(&name, 1));
    const struct cluster_members *replicas =
        &cluster_map_shard(node_map(node->ctx), group)->replicas;
    size_t count = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        count += scenario->machines[replicas->nodes[i]].free > RESERVE;
    }
    return 2 * count > replicas->count;
}

/* ---- the scenario's steps ---- */

static void ignore(struct map_change *change)
{
    (void)change;
}

static void create_leaderless(struct scenario *scenario)
{
    const struct cluster_keyspace *made = NULL;
    while (made == NULL && has_no_violation(scenario)) {
        struct node *node = node_at(scenario, 1);
        const struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                                .made_for = node_map(node->ctx)->version,
                                                .keyspace = {.name = {"loose"},
                                                             .number = 1,
                                                             .engine = CLUSTER_ENGINE_LEADERLESS,
                                                             .placement = CLUSTER_PLACEMENT_SLOTS,
                                                             .level = CLUSTER_LEVEL_QUORUM,
                                                             .floor = CLUSTER_LEVEL_ONE,
                                                             .replication = 3,
                                                             .shard_count = 2,
                                                             .value_size_max = VALUE_SIZE}};
        struct map_change change = {.done = ignore};
        router_change_map(node->router, &change, &command, 0);
        run_for(scenario, SETTLE_MS);
        router_change_map_cancel(node->router, &change);
        made = node_keyspace_by_number(node->ctx, 1);
        if (scenario->testnet.now_ms >= PATIENCE_MS) {
            violation_report(scenario->violation, CHECKER, "the keyspace is not created");
        }
    }
    scenario->leaderless = made != NULL ? made->id : KEYSPACE_NONE;
}

/* Sends random requests during faults. They may fail, but must agree with the model. */
static void inject_faults(struct scenario *scenario)
{
    static const uint64_t FREE[] = {FLOOR / 2, RESERVE / 2, 2 * RESERVE, 2 * RESERVE};
    struct prng *prng = &scenario->prng;
    scenario->testnet.loss_percent = (uint32_t)prng_below(prng, 5);
    for (node_id id = 1; id <= scenario->count; id++) {
        scenario->machines[id].free = FREE[prng_below(prng, 4)];
        scenario->machines[id].data = prng_chance(prng, 1, 2) ? FLOOR : 0;
    }
    for (int i = 0; i < 30 && has_no_violation(scenario); i++) {
        const node_id victim = any_node(scenario);
        const size_t key = prng_below(prng, KEYS);
        (void)try_request(scenario, prng_chance(prng, 3, 4) ? OP_SET : OP_GET, key);
        run_for(scenario, prng_below(prng, 30));
        if (prng_chance(prng, 1, 15)) {
            scenario->machines[victim].stalled_until_ms =
                scenario->testnet.now_ms + prng_below(prng, 400);
        } else if (prng_chance(prng, 1, 15) && has_no_violation(scenario)) {
            cut_power(scenario, victim);
            power_on(scenario, victim);
        }
    }
    scenario->testnet.loss_percent = 0;
}

static void check_room(struct scenario *scenario)
{
    for (size_t key = 0; key < KEYS; key++) {
        retry_until_done(scenario, OP_GET, key, OUTCOME_DONE);
    }
    for (node_id id = 1; id <= scenario->count && has_no_violation(scenario); id++) {
        for (int i = 0; i < PATIENCE_MS / 10 && !node_is_active(node_at(scenario, id)->groups);
             i++) {
            run_for(scenario, 10);
        }
    }
    run_for(scenario, SETTLE_MS);
    for (size_t key = 0; key < KEYS && has_no_violation(scenario); key++) {
        retry_until_done(scenario, OP_SET, key,
                         has_room(scenario, key) ? OUTCOME_DONE : OUTCOME_NO_SPACE);
        retry_until_done(scenario, OP_GET, key, OUTCOME_DONE);
        if (prng_chance(&scenario->prng, 1, 3)) {
            retry_until_done(scenario, OP_DEL, key, OUTCOME_DONE);
        }
    }
}

static void send_keepalives(struct scenario *scenario, node_id from)
{
    for (node_id to = 1; to <= scenario->count; to++) {
        struct buf body = {0};
        if (stall_write_keepalive(node_at(scenario, from)->groups, to, &body)) {
            node_receive(node_at(scenario, to), from, node_cluster_id(node_at(scenario, from)->ctx),
                         buf_bytes(&body));
        }
        buf_deinit(&body);
    }
}

/* Stalls the leader's loop for several election timeouts, while its keepalive thread keeps
 * sending. */
static void hold_up_leader(struct scenario *scenario)
{
    node_id leader = 1;
    while (leader < scenario->count &&
           node_raft(node_at(scenario, leader)->groups, GROUP_FIRST)->role != RAFT_LEADER) {
        leader++;
    }
    const struct raft *raft = node_raft(node_at(scenario, leader)->groups, GROUP_FIRST);
    const raft_term term = raft->hard.term;
    const uint64_t until_ms = scenario->testnet.now_ms + prng_between(&scenario->prng, 700, 2000);
    scenario->testnet.places[leader].paused_until_ms = UINT64_MAX;
    while (scenario->testnet.now_ms < until_ms && has_no_violation(scenario)) {
        run_for(scenario, scenario->testnet.options.heartbeat_ms);
        send_keepalives(scenario, leader);
    }
    scenario->testnet.places[leader].paused_until_ms = 0;
    stall_extend_timeouts(node_at(scenario, leader)->groups);
    run_for(scenario, SETTLE_MS);
    if (has_no_violation(scenario) && (raft->role != RAFT_LEADER || raft->hard.term != term)) {
        violation_report(scenario->violation, CHECKER, "node %u was busy, and lost its term",
                         leader);
    }
}

static void check_logs(struct scenario *scenario)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    for (node_id id = 1; id <= scenario->count; id++) {
        while (has_no_violation(scenario) &&
               wal_stats(node_wal(node_at(scenario, id)->ctx)).disk_bytes > LOG_MIN) {
            run_for(scenario, 100);
            if (scenario->testnet.now_ms >= until_ms) {
                violation_report(scenario->violation, CHECKER, "the log of node %u stays large",
                                 id);
            }
        }
    }
}

static void run_scenario(struct scenario *scenario)
{
    for (node_id id = 1; id <= scenario->count; id++) {
        power_on(scenario, id);
    }
    retry_until_done(scenario, OP_SET, 0, OUTCOME_DONE);
    create_leaderless(scenario);
    for (int round = 0; round < ROUNDS && has_no_violation(scenario); round++) {
        inject_faults(scenario);
        check_room(scenario);
    }
    for (node_id id = 1; id <= scenario->count; id++) {
        scenario->machines[id].free = 2 * RESERVE;
        scenario->machines[id].data = 0;
    }
    check_room(scenario);
    check_logs(scenario);
    if (has_no_violation(scenario)) {
        hold_up_leader(scenario);
    }
}

uint64_t disk_pressure_run(uint64_t seed, struct violation *violation)
{
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x4449534B00000002));
    scenario->count = prng_chance(&scenario->prng, 1, 2) ? 3 : 5;
    const uint64_t keep = prng_chance(&scenario->prng, 1, 2) ? LOG_KEEP_BYTES : SEGMENT_SIZE;
    struct node_options options = {.address_count = scenario->count,
                                   .shard_count = 2,
                                   .replication = 3,
                                   .heartbeat_ms = 50,
                                   .election_min_ms = 300,
                                   .election_max_ms = 600,
                                   .watch_ms = 500,
                                   .request_timeout_ms = 1500,
                                   .value_size_max = VALUE_SIZE,
                                   .log_keep_bytes = keep,
                                   .wal_segment_size = SEGMENT_SIZE,
                                   .parked_max = 100};
    for (node_id id = 1; id <= scenario->count; id++) {
        scenario->machines[id] = (struct machine_disk){.disk = disk_new(prng_next(&scenario->prng)),
                                                       .testnet = &scenario->testnet,
                                                       .free = 2 * RESERVE};
        scenario->machines[id].engine = sim_engine_new(prng_next(&scenario->prng), 0, 3, 0);
    }
    for (size_t key = 0; key < KEYS; key++) {
        scenario->keys[key].is_known = true;
    }
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    testnet_list_addresses(&scenario->testnet);
    run_scenario(scenario);
    testnet_deinit(&scenario->testnet);
    for (node_id id = 1; id <= scenario->count; id++) {
        disk_free(scenario->machines[id].disk);
        sim_engine_free(scenario->machines[id].engine);
    }
    const uint64_t refusals = scenario->refusals;
    heap_free(scenario);
    return refusals;
}
