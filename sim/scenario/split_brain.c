#include "sim/scenario/split_brain.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "node/groups/groups.h"
#include "sim/world/clock.h"
#include "sim/world/draw.h"
#include "sim/world/testnet_storage.h"

#include <string.h>

#define ONE_SEED_IN 8
#define PATIENCE_MS 30000
/* Longer than a majority waits for absent nodes, and than the ballots that follow. */
#define OBSERVE_MS 5000

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    node_id count;
    uint64_t cluster_id; /* The first cluster id that any node had. */
    struct testnet_storage storage[SIM_NODES_MAX + 1];
    struct testnet testnet;
};

static void discard(struct scenario *scenario, node_id id)
{
    testnet_power_off(&scenario->testnet, id, &scenario->storage[id]);
    testnet_storage_deinit(&scenario->storage[id]);
}

/* Starts the node on its disk, or on an empty one if that was discarded. */
static void start_node(struct scenario *scenario, node_id id)
{
    testnet_power_on(&scenario->testnet, id, &scenario->storage[id], &scenario->prng,
                     scenario->violation, "split_brain");
}

static void check_node(struct scenario *scenario, node_id id)
{
    const struct node *node = testnet_node(&scenario->testnet, id);
    const char *error = "";
    const uint64_t cluster_id = node_cluster_id(node->ctx);
    if (scenario->cluster_id == 0) {
        scenario->cluster_id = cluster_id;
    }
    if (cluster_id != 0 && cluster_id != scenario->cluster_id) {
        violation_report(scenario->violation, "split_brain", "node %u has founded a second cluster",
                         id);
    } else if (node_health(node->ctx, &error) != Q_OK) {
        violation_report(scenario->violation, "split_brain", "node %u stops: %s", id, error);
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

static bool is_member(const struct node *node)
{
    return node_is_active(node->groups);
}

static bool explains_waiting(const struct node *node)
{
    struct node_status *status = heap_alloc(sizeof *status);
    node_status(node, status);
    const bool explains = strstr(status->waiting_for, "already exists") != NULL;
    heap_free(status);
    return explains;
}

static void run_until(struct scenario *scenario,
                      node_id id,
                      bool (*holds)(const struct node *),
                      const char *what)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    while (!scenario->violation->found && !holds(testnet_node(&scenario->testnet, id))) {
        run_for(scenario, 20);
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, "split_brain", "node %u never %s", id, what);
        }
    }
}

static void expect_number(struct scenario *scenario, node_id id, node_id number)
{
    if (!scenario->violation->found &&
        node_self(testnet_node(&scenario->testnet, id)->ctx) != number) {
        violation_report(scenario->violation, "split_brain", "the node at %u is node %u, not %u",
                         id, node_self(testnet_node(&scenario->testnet, id)->ctx), number);
    }
}

/* Starts a listed node after the founding. It, or another node, loses power meanwhile. */
static void take_seat(struct scenario *scenario, node_id late)
{
    const node_id victim = (node_id)prng_between(&scenario->prng, 1, scenario->count);
    start_node(scenario, late);
    run_for(scenario, prng_below(&scenario->prng, 400));
    testnet_power_off(&scenario->testnet, victim, &scenario->storage[victim]);
    start_node(scenario, victim);
    run_until(scenario, late, is_member, "takes its seat");
    expect_number(scenario, late, late);
}

static void form_cluster(struct scenario *scenario, node_id survivor)
{
    struct prng *prng = &scenario->prng;
    const bool is_late = scenario->testnet.options.boots_by_majority && prng_chance(prng, 1, 2);
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor || !is_late) {
            start_node(scenario, id);
        }
    }
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor || !is_late) {
            run_until(scenario, id, is_member, "becomes a member");
        }
    }
    if (is_late) {
        take_seat(scenario, survivor);
    }
    if (prng_chance(prng, 1, 2)) {
        discard(scenario, survivor);
        start_node(scenario, survivor);
        run_until(scenario, survivor, is_member, "replaces its lost predecessor");
        expect_number(scenario, survivor, scenario->count + 1);
    }
}

/* One node hears the survivor, which then dies, or is wiped too. */
static void lose_survivor(struct scenario *scenario, node_id survivor)
{
    const node_id witness = survivor % scenario->count + 1;
    start_node(scenario, witness);
    run_until(scenario, witness, explains_waiting, "hears the survivor");
    discard(scenario, survivor);
    if (prng_chance(&scenario->prng, 1, 2)) {
        testnet_power_off(&scenario->testnet, witness, &scenario->storage[witness]);
        start_node(scenario, witness);
    }
    if (prng_chance(&scenario->prng, 1, 2)) {
        start_node(scenario, survivor);
    }
}

static void run_scenario(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    const node_id survivor = (node_id)prng_between(prng, 1, scenario->count);
    form_cluster(scenario, survivor);
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor) {
            discard(scenario, id);
        }
    }
    run_for(scenario, 10);
    if (prng_chance(prng, 1, 2)) {
        lose_survivor(scenario, survivor);
    } else {
        scenario->testnet.places[survivor].paused_until_ms =
            scenario->testnet.now_ms + prng_below(prng, 2) * OBSERVE_MS;
    }
    const uint64_t gap_ms = draw_below_or_zero(prng, 1000);
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor && testnet_node(&scenario->testnet, id) == NULL) {
            start_node(scenario, id);
            run_for(scenario, gap_ms);
        }
    }
    run_for(scenario, OBSERVE_MS);
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor) {
            run_until(scenario, id, explains_waiting, "says why it waits");
        }
    }
}

void split_brain_check(uint64_t seed, struct violation *violation)
{
    struct prng prng;
    prng_init(&prng, seed ^ UINT64_C(0x53504C4954000001));
    if (!prng_chance(&prng, 1, ONE_SEED_IN)) {
        return;
    }
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    scenario->count = prng_chance(&prng, 1, 2) ? 3 : 5;
    struct node_options options = testnet_default_options();
    options.address_count = scenario->count;
    options.boots_by_majority = prng_chance(&prng, 3, 4);
    options.rejoin = true;
    scenario->prng = prng;
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    testnet_list_addresses(&scenario->testnet);
    run_scenario(scenario);
    for (node_id id = 1; id <= scenario->count; id++) {
        discard(scenario, id);
    }
    testnet_deinit(&scenario->testnet);
    heap_free(scenario);
}
