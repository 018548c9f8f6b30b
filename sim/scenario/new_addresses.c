#include "sim/scenario/new_addresses.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "db/reply.h"
#include "node/groups/groups.h"
#include "sim/world/clock.h"
#include "sim/world/draw.h"
#include "sim/world/testnet_storage.h"

#include <string.h>

#define CHECKER     "new_addresses"
#define ONE_SEED_IN 16
#define ROUNDS      2
#define PATIENCE_MS 60000

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    node_id count;
    struct testnet_storage storage[SIM_NODES_MAX + 1];
    struct testnet testnet;
};

struct call {
    struct node_request request;
    bool is_answered;
    bool is_done;
    uint8_t value;
};

/* Starts the node with the list of all nodes' current addresses. */
static void start_node(struct scenario *scenario, node_id id)
{
    struct testnet *testnet = &scenario->testnet;
    testnet_list_addresses(testnet);
    testnet_power_on(testnet, id, &scenario->storage[id], &scenario->prng, scenario->violation,
                     CHECKER);
}

static void run_for(struct scenario *scenario, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && !scenario->violation->found; i++) {
        testnet_step(&scenario->testnet);
    }
    for (node_id id = 1; id <= scenario->count && !scenario->violation->found; id++) {
        const char *error = "";
        if (testnet_node(&scenario->testnet, id) != NULL &&
            node_health(testnet_node(&scenario->testnet, id)->ctx, &error) != Q_OK) {
            violation_report(scenario->violation, CHECKER, "node %u stops: %s", id, error);
        }
    }
}

static bool knows_all(const struct scenario *scenario, node_id at)
{
    const struct node *node = testnet_node(&scenario->testnet, at);
    bool knows = node_is_active(node->groups) && node_self(node->ctx) == at &&
                 node_map(node->ctx)->node_count == scenario->count;
    for (node_id id = 1; id <= scenario->count && knows; id++) {
        char address[NODE_ADDRESS_SIZE_MAX];
        testnet_address(&scenario->testnet, id, address);
        const struct cluster_node *member = cluster_map_node(node_map(node->ctx), id);
        knows = member != NULL && strcmp(member->peer.text, address) == 0;
    }
    return knows;
}

static void await_addresses(struct scenario *scenario)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    for (node_id id = 1; id <= scenario->count; id++) {
        while (!scenario->violation->found && !knows_all(scenario, id)) {
            run_for(scenario, 20);
            if (scenario->testnet.now_ms >= until_ms) {
                violation_report(scenario->violation, CHECKER,
                                 "node %u never takes part with everybody's address", id);
            }
        }
    }
}

static void on_reply(struct node_request *request, struct bytes reply)
{
    struct call *call = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item); /* A malformed reply counts as an error. */
    call->is_answered = true;
    call->is_done = item.kind != REPLY_ERROR;
    call->value = item.kind == REPLY_BULK && item.bytes.size == 1 ? item.bytes.data[0] : 0;
}

/* Repeats a SET or GET of the round's key until it is done. Returns the value that was read. */
static uint8_t retry_until_done(struct scenario *scenario, node_id at, enum op op, uint8_t round)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    const struct bytes args[] = {bytes_of(&round, 1), bytes_of(&round, 1)};
    struct call call = {0};
    while (!call.is_done && !scenario->violation->found) {
        call = (struct call){.request = {.done = on_reply, .owner = &call}};
        call.request.request =
            (struct request){.op = op, .args = args, .arg_count = op == OP_SET ? 2 : 1};
        router_submit(testnet_node(&scenario->testnet, at)->router, &call.request);
        do {
            run_for(scenario, 10);
        } while (!call.is_answered && !scenario->violation->found);
        router_cancel(testnet_node(&scenario->testnet, at)->router, &call.request);
        if (!call.is_done && scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "node %u never serves", at);
        }
    }
    return call.value;
}

static void move_some(struct scenario *scenario, uint8_t network)
{
    struct prng *prng = &scenario->prng;
    const bool moves_all = prng_chance(prng, 1, 2);
    for (node_id id = 1; id <= scenario->count; id++) {
        if (moves_all || prng_chance(prng, 2, 3)) {
            testnet_power_off(&scenario->testnet, id, &scenario->storage[id]);
            scenario->testnet.places[id].network = network;
        }
    }
    scenario->testnet.loss_percent = (uint32_t)prng_below(prng, 2) * 10;
    for (node_id id = 1; id <= scenario->count && !scenario->violation->found; id++) {
        if (testnet_node(&scenario->testnet, id) == NULL) {
            start_node(scenario, id);
            run_for(scenario, draw_below_or_zero(prng, 2500));
        }
    }
    const node_id victim = (node_id)prng_between(prng, 1, scenario->count);
    if (prng_chance(prng, 1, 2) && !scenario->violation->found) {
        testnet_power_off(&scenario->testnet, victim, &scenario->storage[victim]);
        start_node(scenario, victim);
    }
}

static void run_scenario(struct scenario *scenario)
{
    for (node_id id = 1; id <= scenario->count; id++) {
        start_node(scenario, id);
    }
    await_addresses(scenario);
    for (uint8_t round = 1; round <= ROUNDS && !scenario->violation->found; round++) {
        (void)retry_until_done(scenario, 1, OP_SET, round);
        move_some(scenario, round);
        await_addresses(scenario);
        scenario->testnet.loss_percent = 0;
        for (node_id id = 1; id <= scenario->count; id++) {
            if (retry_until_done(scenario, id, OP_GET, round) != round &&
                !scenario->violation->found) {
                violation_report(scenario->violation, CHECKER, "node %u lacks write %u", id, round);
            }
        }
    }
}

void new_addresses_check(uint64_t seed, struct violation *violation)
{
    struct prng prng;
    prng_init(&prng, seed ^ UINT64_C(0x4144445253000001));
    if (!prng_chance(&prng, 1, ONE_SEED_IN)) {
        return;
    }
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    scenario->count = prng_chance(&prng, 1, 2) ? 3 : 5;
    struct node_options options = testnet_default_options();
    options.address_count = scenario->count;
    options.seed = prng_next(&prng);
    options.rejoin = true;
    for (node_id id = 1; id <= scenario->count; id++) {
        testnet_storage_init(&scenario->storage[id], &prng);
    }
    scenario->prng = prng;
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    run_scenario(scenario);
    testnet_tear_down(&scenario->testnet, scenario->storage);
    heap_free(scenario);
}
