#include "sim/fault/split_brain.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "sim/world/clock.h"
#include "sim/world/disk.h"
#include "sim/world/engine.h"
#include "sim/world/ward.h"

#include <stdio.h>
#include <string.h>

#define ONE_SEED_IN 8
#define PATIENCE_MS 30000
/* Longer than a majority waits for absent nodes, and than the ballots that follow. */
#define OBSERVE_MS 5000

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    node_id count;
    uint64_t cluster_id;                   /* The first that any node had. */
    struct disk *disks[SIM_NODES_MAX + 1]; /* Owned, as are the engines. */
    struct engine *engines[SIM_NODES_MAX + 1];
    struct ward ward;
};

static struct node *node_at(const struct scenario *scenario, node_id id)
{
    return scenario->ward.places[id].node;
}

static void power_off(struct scenario *scenario, node_id id)
{
    if (node_at(scenario, id) != NULL) {
        disk_power_loss(scenario->disks[id]);
        sim_engine_power_off(scenario->engines[id]);
        ward_stop(&scenario->ward, id);
    }
}

static void discard(struct scenario *scenario, node_id id)
{
    power_off(scenario, id);
    if (scenario->disks[id] != NULL) {
        disk_free(scenario->disks[id]);
        sim_engine_free(scenario->engines[id]);
        scenario->disks[id] = NULL;
    }
}

/* On its disk, or on an empty one when that was discarded. */
static void start(struct scenario *scenario, node_id id)
{
    if (scenario->disks[id] == NULL) {
        scenario->disks[id] = disk_new(prng_next(&scenario->prng));
        scenario->engines[id] = sim_engine_new(prng_next(&scenario->prng), 0, 1, 0);
    }
    disk_boot(scenario->disks[id]);
    sim_engine_power_on(scenario->engines[id]);
    scenario->ward.options.seed = prng_next(&scenario->prng);
    char error[512] = "";
    if (ward_start(&scenario->ward, id, disk_files(scenario->disks[id]), scenario->engines[id],
                   error, sizeof error) != Q_OK) {
        violation_report(scenario->violation, "split_brain", "node %u does not start: %s", id,
                         error);
    }
}

static void check_node(struct scenario *scenario, node_id id)
{
    const struct node *node = node_at(scenario, id);
    const char *error = "";
    const uint64_t cluster_id = node_cluster_id(node);
    if (scenario->cluster_id == 0) {
        scenario->cluster_id = cluster_id;
    }
    if (cluster_id != 0 && cluster_id != scenario->cluster_id) {
        violation_report(scenario->violation, "split_brain", "node %u has founded a second cluster",
                         id);
    } else if (node_health(node, &error) != Q_OK) {
        violation_report(scenario->violation, "split_brain", "node %u stops: %s", id, error);
    }
}

static void run_for(struct scenario *scenario, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && !scenario->violation->found; i++) {
        ward_step(&scenario->ward);
        for (node_id id = 1; id <= scenario->count; id++) {
            if (node_at(scenario, id) != NULL) {
                check_node(scenario, id);
            }
        }
    }
}

static bool is_member(const struct node *node)
{
    return node_takes_part(node);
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
    while (!scenario->violation->found && !holds(node_at(scenario, id))) {
        run_for(scenario, 20);
        if (scenario->ward.now_ms >= until_ms) {
            violation_report(scenario->violation, "split_brain", "node %u never %s", id, what);
        }
    }
}

static void expect_number(struct scenario *scenario, node_id id, node_id number)
{
    if (!scenario->violation->found && node_self(node_at(scenario, id)) != number) {
        violation_report(scenario->violation, "split_brain", "the node at %u is node %u, not %u",
                         id, node_self(node_at(scenario, id)), number);
    }
}

/* A listed node starts after the founding. It, or another one, loses power meanwhile. */
static void take_seat(struct scenario *scenario, node_id late)
{
    const node_id victim = (node_id)prng_between(&scenario->prng, 1, scenario->count);
    start(scenario, late);
    run_for(scenario, prng_below(&scenario->prng, 400));
    power_off(scenario, victim);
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
        power_off(scenario, witness);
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
    const uint64_t gap_ms = prng_below(prng, 2) * prng_below(prng, 1000);
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor && node_at(scenario, id) == NULL) {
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
    struct node_options options = {.address_count = scenario->count,
                                   .boots_by_majority = prng_chance(&prng, 3, 4),
                                   .rejoin = true,
                                   .heartbeat_ms = 50,
                                   .election_min_ms = 300,
                                   .election_max_ms = 600,
                                   .request_timeout_ms = 1000,
                                   .value_size_max = VALUE_SIZE_DEFAULT,
                                   .log_keep_bytes = UINT64_C(64) * 1024,
                                   .wal_segment_size = UINT64_C(256) * 1024,
                                   .parked_max = 1000};
    for (node_id id = 1; id <= scenario->count; id++) {
        (void)snprintf(options.addresses[id - 1], NODE_ADDRESS_SIZE_MAX, "10.0.0.%u:7482", id);
    }
    scenario->prng = prng;
    ward_init(&scenario->ward, &options, SIM_WALL_BASE_MS);
    play(scenario);
    for (node_id id = 1; id <= scenario->count; id++) {
        discard(scenario, id);
    }
    ward_deinit(&scenario->ward);
    heap_free(scenario);
}
