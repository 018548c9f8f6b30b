#include "sim/scenario/split_brain.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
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
    uint64_t cluster_id; /* The first that any node had. */
    struct ward_storage storage[SIM_NODES_MAX + 1];
    struct ward ward;
};

static void discard(struct scenario *scenario, node_id id)
{
    ward_power_off(&scenario->ward, id, &scenario->storage[id]);
    ward_storage_deinit(&scenario->storage[id]);
}

/* On its disk, or on an empty one when that was discarded. */
static void start(struct scenario *scenario, node_id id)
{
    ward_power_on(&scenario->ward, id, &scenario->storage[id], &scenario->prng, scenario->violation,
                  "split_brain");
}

static void check_node(struct scenario *scenario, node_id id)
{
    const struct node *node = ward_node(&scenario->ward, id);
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
        ward_step(&scenario->ward);
        for (node_id id = 1; id <= scenario->count; id++) {
            if (ward_node(&scenario->ward, id) != NULL) {
                check_node(scenario, id);
            }
        }
    }
}

static bool is_member(const struct node *node)
{
    return node_takes_part(node->groups);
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
    const uint64_t until_ms = scenario->ward.now_ms + PATIENCE_MS;
    while (!scenario->violation->found && !holds(ward_node(&scenario->ward, id))) {
        run_for(scenario, 20);
        if (scenario->ward.now_ms >= until_ms) {
            violation_report(scenario->violation, "split_brain", "node %u never %s", id, what);
        }
    }
}

static void expect_number(struct scenario *scenario, node_id id, node_id number)
{
    if (!scenario->violation->found && node_self(ward_node(&scenario->ward, id)->ctx) != number) {
        violation_report(scenario->violation, "split_brain", "the node at %u is node %u, not %u",
                         id, node_self(ward_node(&scenario->ward, id)->ctx), number);
    }
}

/* A listed node starts after the founding. It, or another one, loses power meanwhile. */
static void take_seat(struct scenario *scenario, node_id late)
{
    const node_id victim = (node_id)prng_between(&scenario->prng, 1, scenario->count);
    start(scenario, late);
    run_for(scenario, prng_below(&scenario->prng, 400));
    ward_power_off(&scenario->ward, victim, &scenario->storage[victim]);
    start(scenario, victim);
    run_until(scenario, late, is_member, "takes its seat");
    expect_number(scenario, late, late);
}

static void form(struct scenario *scenario, node_id survivor)
{
    struct prng *prng = &scenario->prng;
    const bool is_late = scenario->ward.options.boots_by_majority && prng_chance(prng, 1, 2);
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor || !is_late) {
            start(scenario, id);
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
        start(scenario, survivor);
        run_until(scenario, survivor, is_member, "replaces its lost predecessor");
        expect_number(scenario, survivor, scenario->count + 1);
    }
}

/* One node hears the survivor, which then dies, or is wiped too. */
static void lose_survivor(struct scenario *scenario, node_id survivor)
{
    const node_id witness = survivor % scenario->count + 1;
    start(scenario, witness);
    run_until(scenario, witness, explains_waiting, "hears the survivor");
    discard(scenario, survivor);
    if (prng_chance(&scenario->prng, 1, 2)) {
        ward_power_off(&scenario->ward, witness, &scenario->storage[witness]);
        start(scenario, witness);
    }
    if (prng_chance(&scenario->prng, 1, 2)) {
        start(scenario, survivor);
    }
}

static void play(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    const node_id survivor = (node_id)prng_between(prng, 1, scenario->count);
    form(scenario, survivor);
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor) {
            discard(scenario, id);
        }
    }
    run_for(scenario, 10);
    if (prng_chance(prng, 1, 2)) {
        lose_survivor(scenario, survivor);
    } else {
        scenario->ward.places[survivor].paused_until_ms =
            scenario->ward.now_ms + prng_below(prng, 2) * OBSERVE_MS;
    }
    const uint64_t gap_ms = draw_below_or_zero(prng, 1000);
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor && ward_node(&scenario->ward, id) == NULL) {
            start(scenario, id);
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

void split_brain_judge(uint64_t seed, struct violation *violation)
{
    struct prng prng;
    prng_init(&prng, seed ^ UINT64_C(0x53504C4954000001));
    if (!prng_chance(&prng, 1, ONE_SEED_IN)) {
        return;
    }
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    scenario->count = prng_chance(&prng, 1, 2) ? 3 : 5;
    struct node_options options = ward_default_options();
    options.address_count = scenario->count;
    options.boots_by_majority = prng_chance(&prng, 3, 4);
    options.rejoin = true;
    scenario->prng = prng;
    ward_init(&scenario->ward, &options, SIM_WALL_BASE_MS);
    ward_list_addresses(&scenario->ward);
    play(scenario);
    for (node_id id = 1; id <= scenario->count; id++) {
        discard(scenario, id);
    }
    ward_deinit(&scenario->ward);
    heap_free(scenario);
}
