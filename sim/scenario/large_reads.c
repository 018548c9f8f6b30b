#include "sim/scenario/large_reads.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/resources/ledger.h"
#include "db/reply.h"
#include "node/links/pieces.h"
#include "node/node_status.h"
#include "node/router/map/map_change.h"
#include "sim/world/clock.h"
#include "sim/world/testnet_storage.h"

#define CHECKER     "large_reads"
#define NODES       4
#define KEYS        4
#define FRAME_SIZE  1000
#define VALUE_SIZE  ((size_t)100 * FRAME_SIZE)
#define TIMEOUT_MS  5000
#define STALL_MS    1000 /* Longer than an election timeout. */
#define SETTLE_MS   3000
#define PATIENCE_MS 120000
/* Each node's limit for a command. A reply needs more than a quarter of it. */
#define MEMORY_MAX (7 * VALUE_SIZE)

struct call {
    struct node_request request;
    struct scenario *scenario;
    struct bytes args[2]; /* The key and its value. */
};

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    struct testnet_storage storages[NODES + 1];
    struct testnet testnet;
    struct call calls[NODES + 1][KEYS];
    uint8_t values[KEYS][VALUE_SIZE]; /* A value begins with its key. */
    size_t pending_count;
    const char *stage;
    uint64_t delay_ms;         /* The delay of every message. */
    uint64_t stalled_until_ms; /* No message reaches the outsider before this time. */
    struct cluster_shard shard;
    node_id outsider; /* The node without a replica. */
    size_t queue_sizes[NODES + 1];
    bool is_leaderless;
};

static void run_for(struct scenario *scenario, uint64_t duration_ms)
{
    struct testnet *testnet = &scenario->testnet;
    for (uint64_t i = 0; i < duration_ms; i++) {
        for (node_id from = 1; from <= NODES; from++) {
            for (node_id to = 1; to <= NODES; to++) {
                testnet->places[from].delayed_until_ms[to] = testnet->now_ms + scenario->delay_ms;
            }
            if (scenario->stalled_until_ms > testnet->now_ms + scenario->delay_ms) {
                testnet->places[from].delayed_until_ms[scenario->outsider] =
                    scenario->stalled_until_ms;
            }
        }
        testnet_step(testnet);
    }
}

static void await_answers(struct scenario *scenario)
{
    for (int i = 0; i < PATIENCE_MS && scenario->pending_count > 0; i++) {
        run_for(scenario, 1);
    }
    if (scenario->pending_count > 0) {
        violation_report(scenario->violation, CHECKER, "%s, a request never ends", scenario->stage);
    }
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    const struct call *call = request->owner;
    struct scenario *scenario = call->scenario;
    const struct bytes wanted = request->request.op == OP_GET ? call->args[1] : bytes_of_text("OK");
    struct reader r = reader_of(reply);
    struct reply_item item;
    scenario->pending_count--;
    if (!reply_read(&r, &item) || !bytes_equal(item.bytes, wanted)) {
        const struct bytes error = reply_error_text(reply);
        const struct bytes text = error.size > 0 ? error : bytes_of_text("a wrong value");
        violation_report(scenario->violation, CHECKER, "%s, a request gets %.*s", scenario->stage,
                         (int)text.size, (const char *)text.data);
    }
}

static void submit(struct scenario *scenario, node_id at, enum op op, size_t key)
{
    struct call *call = &scenario->calls[at][key];
    *call = (struct call){
        .request = {.request = {.op = op,
                                .keyspace = scenario->shard.keyspace,
                                .level = scenario->is_leaderless ? LEVEL_ONE : LEVEL_LINEARIZABLE,
                                .args = call->args,
                                .arg_count = op == OP_SET ? 2 : 1},
                    .done = on_answer,
                    .owner = call},
        .scenario = scenario,
        .args = {bytes_of(scenario->values[key], 8),
                 bytes_of(scenario->values[key], VALUE_SIZE - key * FRAME_SIZE / KEYS)}};
    scenario->pending_count++;
    router_submit(testnet_node(&scenario->testnet, at)->router, &call->request);
    testnet_touch(&scenario->testnet, at);
}

/* Starts reads at all nodes but `except`, and returns while the replies are on their way. */
static void start_reads(struct scenario *scenario, node_id except)
{
    for (node_id at = 1; at <= NODES; at++) {
        const uint64_t count = at != except ? prng_between(&scenario->prng, 1, KEYS) : 0;
        for (size_t key = 0; key < count; key++) {
            submit(scenario, at, OP_GET, key);
        }
    }
    run_for(scenario, prng_between(&scenario->prng, 10, 200));
}

/* Returns the shard's leader, or else its first replica. */
static node_id find_leader(const struct scenario *scenario)
{
    for (node_id id = 1; id <= NODES; id++) {
        const struct raft *raft =
            node_raft(testnet_node(&scenario->testnet, id)->groups, scenario->shard.group);
        if (raft != NULL && raft->role == RAFT_LEADER) {
            return id;
        }
    }
    return scenario->shard.replicas.nodes[0];
}

static void on_created(struct map_change *change)
{
    struct scenario *scenario = change->owner;
    scenario->pending_count--;
    if (change->result != Q_OK) {
        violation_report(scenario->violation, CHECKER, "there is no keyspace: %s", change->text);
    }
}

static void create_leaderless_keyspace(struct scenario *scenario)
{
    struct router *router = testnet_node(&scenario->testnet, 1)->router;
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                            .keyspace = {.number = CLUSTER_NUMBER_NONE,
                                                         .name = {"large"},
                                                         .engine = CLUSTER_ENGINE_LEADERLESS,
                                                         .placement = CLUSTER_PLACEMENT_SLOTS,
                                                         .level = CLUSTER_LEVEL_ONE,
                                                         .floor = CLUSTER_LEVEL_ONE,
                                                         .replication = NODES - 1,
                                                         .shard_count = 1,
                                                         .value_size_max = VALUE_SIZE_DEFAULT}};
    struct map_change change = {.done = on_created, .owner = scenario};
    scenario->pending_count++;
    router_change_map(router, &change, &command, 0);
    testnet_touch(&scenario->testnet, 1);
    await_answers(scenario);
    router_change_map_cancel(router, &change);
    run_for(scenario, SETTLE_MS);
}

static void fill(struct scenario *scenario)
{
    scenario->stage = "while the shard is filled";
    run_for(scenario, SETTLE_MS);
    if (scenario->is_leaderless) {
        create_leaderless_keyspace(scenario);
    }
    const struct cluster_map *map = node_map(testnet_node(&scenario->testnet, 1)->ctx);
    if (map == NULL) {
        violation_report(scenario->violation, CHECKER, "there is no cluster");
        return;
    }
    scenario->shard = map->shards[map->shard_count - 1];
    for (size_t key = 0; key < KEYS; key++) {
        for (size_t i = 0; i < VALUE_SIZE; i++) {
            scenario->values[key][i] = (uint8_t)prng_next(&scenario->prng);
        }
        submit(scenario, 1, OP_SET, key);
    }
    await_answers(scenario);
    run_for(scenario, SETTLE_MS);
    for (node_id id = 1; id <= NODES; id++) {
        struct links *links = testnet_node(&scenario->testnet, id)->links;
        pieces_set_limit(links, FRAME_SIZE);
        scenario->queue_sizes[id] = prng_between(&scenario->prng, 1, KEYS) * VALUE_SIZE;
        pieces_set_frame_limit(links, FRAME_SIZE, scenario->queue_sizes[id]);
        if (!cluster_members_have(&scenario->shard.replicas, id)) {
            scenario->outsider = id;
        }
    }
}

static uint64_t count_forwards(const struct scenario *scenario)
{
    struct node_status status;
    node_status(testnet_node(&scenario->testnet, scenario->outsider), &status);
    return status.forwarded;
}

/* The transfer takes longer than the request's timeout, and stalls once. */
static void read_over_slow_links(struct scenario *scenario)
{
    scenario->stage = "on a slow link";
    submit(scenario, scenario->outsider, OP_GET, 0); /* This read finds the leader. */
    await_answers(scenario);
    const uint64_t before = count_forwards(scenario);
    scenario->delay_ms = prng_between(&scenario->prng, 28, 40);
    submit(scenario, scenario->outsider, OP_GET, 1);
    run_for(scenario, prng_between(&scenario->prng, 200, 2000));
    scenario->stalled_until_ms = scenario->testnet.now_ms + STALL_MS;
    await_answers(scenario);
    scenario->delay_ms = 0;
    if (count_forwards(scenario) != before + 1) {
        violation_report(scenario->violation, CHECKER, "one read was forwarded %llu times",
                         (unsigned long long)(count_forwards(scenario) - before));
    }
}

static void read_under_loss(struct scenario *scenario)
{
    scenario->stage = "under message loss";
    start_reads(scenario, NODE_NONE);
    scenario->testnet.loss_percent = (uint32_t)prng_between(&scenario->prng, 1, 3);
    run_for(scenario, SETTLE_MS);
    scenario->testnet.loss_percent = 0;
    await_answers(scenario);
}

static void read_while_link_breaks(struct scenario *scenario)
{
    const node_id leader = find_leader(scenario);
    const node_id other = (node_id)((leader + prng_below(&scenario->prng, NODES - 1)) % NODES + 1);
    scenario->stage = "with a broken link";
    start_reads(scenario, NODE_NONE);
    testnet_cut(&scenario->testnet, leader, other, true);
    await_answers(scenario);
    testnet_cut(&scenario->testnet, leader, other, false);
    run_for(scenario, SETTLE_MS);
}

static void set_frame_size(struct scenario *scenario, size_t size)
{
    for (node_id id = 1; id <= NODES; id++) {
        pieces_set_frame_limit(testnet_node(&scenario->testnet, id)->links, size,
                               scenario->queue_sizes[id]);
    }
}

static void keep_accounts(void *context)
{
    (void)context;
}

static size_t outsiders_incoming_size(const struct scenario *scenario)
{
    size_t size = 0;
    for (node_id id = 1; id <= NODES; id++) {
        size +=
            pieces_incoming(testnet_node(&scenario->testnet, scenario->outsider)->links, id).size;
    }
    return size;
}

/* Reads a reply that fits a frame while a compaction holds the outsider's memory, in some seeds for
 * longer than a request's timeout. */
static void read_without_memory(struct scenario *scenario)
{
    struct memory_ledger *ledger = &scenario->testnet.places[scenario->outsider].ledger;
    scenario->stage = "without memory";
    set_frame_size(scenario, 2 * VALUE_SIZE);
    ledger_open(ledger, 2 * MEMORY_MAX, MEMORY_MAX, (struct ledger_host){.sync = keep_accounts});
    ledger->accounts[LEDGER_COMPACTION].used = ledger->capacity;
    submit(scenario, scenario->outsider, OP_GET, 0);
    run_for(scenario, prng_between(&scenario->prng, STALL_MS, UINT64_C(2) * TIMEOUT_MS));
    if (scenario->pending_count == 0 || outsiders_incoming_size(scenario) > VALUE_SIZE / 10) {
        violation_report(scenario->violation, CHECKER, "a reply came without a reservation");
    }
    const uint64_t before = count_forwards(scenario);
    ledger->accounts[LEDGER_COMPACTION].used = 0;
    await_answers(scenario);
    if (count_forwards(scenario) != before || ledger->claim_count > 0) {
        violation_report(scenario->violation, CHECKER,
                         "a read that waited for memory was repeated, or keeps its claim");
    }
    set_frame_size(scenario, FRAME_SIZE);
}

static void read_while_leader_fails(struct scenario *scenario)
{
    const node_id leader = find_leader(scenario);
    scenario->stage = "after a power loss";
    start_reads(scenario, leader);
    testnet_power_off(&scenario->testnet, leader, &scenario->storages[leader]);
    await_answers(scenario);
}

void large_reads_run(uint64_t seed, struct violation *violation)
{
    static void (*const STAGES[])(struct scenario * scenario) = {fill,
                                                                 read_over_slow_links,
                                                                 read_under_loss,
                                                                 read_while_link_breaks,
                                                                 read_without_memory,
                                                                 read_while_leader_fails};
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    scenario->is_leaderless = seed % 3 == 0;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x4C41524745000002));
    struct node_options options = testnet_default_options();
    options.seed = seed;
    options.address_count = NODES;
    options.replication = NODES - 1;
    options.request_timeout_ms = TIMEOUT_MS;
    options.dead_after_ms = PATIENCE_MS;
    options.command_memory_max = MEMORY_MAX;
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    scenario->testnet.is_event_driven = true;
    testnet_power_on_all(&scenario->testnet, scenario->storages, &scenario->prng, violation,
                         CHECKER);
    for (size_t i = 0; i < sizeof STAGES / sizeof STAGES[0] && !violation->found; i++) {
        STAGES[i](scenario);
    }
    testnet_tear_down(&scenario->testnet, scenario->storages);
    heap_free(scenario);
}
