#include "sim/dialect/run.h"

#include "sim/audit/heap_count.h"
#include "sim/dialect/admin.h"
#include "sim/dialect/clients.h"
#include "sim/dialect/clock_fault.h"
#include "sim/dialect/convergence.h"
#include "sim/dialect/hosts.h"
#include "sim/dialect/kept_data.h"
#include "sim/dialect/lone_writes.h"
#include "sim/dialect/outages.h"
#include "sim/dialect/replacement.h"
#include "sim/dialect/write_fault.h"
#include "sim/world/world.h"

#define ROUNDS 3

/* In the order of the option `dialect`. */
static const struct dialect_driver *const DRIVERS[] = {
    &SHARDED_DRIVER,   &PARTITIONED_DRIVER, &RING_DRIVER,
    &RAFT_KEYS_DRIVER, &REPLICAS_DRIVER,    &NATIVE_DRIVER,
};

static void draw_hosts(struct testbed *bed)
{
    const bool is_uneven = prng_chance(&bed->prng, 2, 3);
    for (node_id place = 1; place <= TESTBED_HOSTS && is_uneven; place++) {
        struct testnet_place *host = &bed->testnet.places[place];
        host->sync_ms = prng_below(&bed->prng, 8);
        host->latency_ms = prng_below(&bed->prng, 4);
        host->wall_ahead_ms = prng_below(&bed->prng, 100);
    }
    bed->driver->draw_layout(bed);
    testbed_trace(bed, "%s on %u hosts, layout %u", bed->driver->name, bed->founder_count,
                  bed->layout);
}

static void begin_round(struct testbed *bed, const uint32_t values[ROUND_KEYS])
{
    bed->round = (struct testbed_round){0};
    bed->losses = (struct losses){0};
    bed->kept = (struct kept_data){0};
    write_order_start(&bed->order, values);
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        if (hosts_map(bed, place) != NULL) {
            losses_note_map(bed, place);
        }
    }
}

static void inject_faults(struct testbed *bed, struct dialect_clients *clients)
{
    struct admin_call unfinished = {0};
    outages_draw(bed);
    admin_start(bed, &unfinished);
    dialect_clients_work(bed, clients);
    testbed_trace(bed, "the faults have ended");
    if (bed->driver->repair != NULL) {
        bed->driver->repair(bed);
    }
    admin_finish(bed, &unfinished);
    bed->round.is_healed = true;
}

static void end_round(struct testbed *bed,
                      struct dialect_clients *clients,
                      uint32_t values[ROUND_KEYS])
{
    convergence_await(bed);
    /* Metadata that names destroyed writes, at times that no node has reached, gets 503. */
    for (size_t i = 0; i < DIALECT_CLIENTS && bed->round.has_lost_stamps; i++) {
        buf_clear(&clients->each[i].metadata);
    }
    dialect_clients_read_all(bed, clients, values);
    losses_conclude(bed);
    write_order_check(&bed->order);
    kept_data_check(bed);
    if (bed->driver->check_view != NULL && !testbed_has_failed(bed)) {
        bed->driver->check_view(bed, values);
    }
}

static void run_replacement(struct testbed *bed,
                            struct dialect_clients *clients,
                            uint32_t values[ROUND_KEYS])
{
    struct replacement replacement;
    if (testbed_has_failed(bed) || !replacement_prepare(bed, &replacement)) {
        return;
    }
    begin_round(bed, values);
    dialect_clients_fill(bed, clients, values);
    replacement_run(bed, clients, &replacement);
    end_round(bed, clients, values);
    if (replacement.forks_map && !testbed_has_failed(bed)) {
        replacement_fork_map(bed, &replacement);
    }
}

static void run_clock_fault(struct testbed *bed,
                            struct dialect_clients *clients,
                            uint32_t values[ROUND_KEYS])
{
    if (testbed_has_failed(bed) || !prng_chance(&bed->prng, 1, 2)) {
        return;
    }
    begin_round(bed, values);
    dialect_clients_fill(bed, clients, values);
    clock_fault_run(bed, clients);
    bed->round.is_healed = true;
    end_round(bed, clients, values);
}

static void run_lone_writes(struct testbed *bed,
                            struct dialect_clients *clients,
                            uint32_t values[ROUND_KEYS])
{
    if (testbed_has_failed(bed) || bed->driver->write_removal == NULL) {
        return;
    }
    begin_round(bed, values);
    dialect_clients_fill(bed, clients, values);
    lone_writes_run(bed, clients);
    bed->round.is_healed = true;
    end_round(bed, clients, values);
}

static void run_rounds(struct testbed *bed, void *argument)
{
    struct dialect_clients *clients = argument;
    uint32_t values[ROUND_KEYS] = {ORDER_ABSENT};
    draw_hosts(bed);
    (bed->driver->start != NULL ? bed->driver->start : hosts_found)(bed);
    convergence_await(bed);
    const unsigned aimed = write_fault_applies(bed) ? WRITE_FAULT_ROUNDS : 0;
    /* Round 0 only writes the keys. */
    for (unsigned round = 0; round <= aimed + ROUNDS && !testbed_has_failed(bed); round++) {
        testbed_trace(bed, "round %u", round);
        begin_round(bed, values);
        dialect_clients_fill(bed, clients, values);
        if (round > 0 && round <= aimed) {
            write_fault_run(bed, clients);
            bed->round.is_healed = true;
        } else if (round > 0) {
            inject_faults(bed, clients);
        }
        end_round(bed, clients, values);
        if (round > 0 && round == aimed) {
            run_clock_fault(bed, clients, values);
        }
    }
    run_lone_writes(bed, clients, values);
    run_replacement(bed, clients, values);
    if (bed->driver->stop != NULL) {
        bed->driver->stop(bed);
    }
}

void dialect_run(const struct sim_options *options, struct world_result *out_result)
{
    const size_t live_before = heap_count_live();
    marks_clear();
    struct dialect_clients clients;
    dialect_clients_init(&clients);
    struct testbed *bed =
        testbed_new(DRIVERS[options->dialect - 1], options->seed, options->verbose);
    testbed_spawn(bed, run_rounds, &clients);
    testbed_run(bed);
    *out_result = (struct world_result){.seed = options->seed,
                                        .simulated_us = testbed_now(bed) * MILLISECOND,
                                        .operations = bed->operations,
                                        .faults = bed->faults,
                                        .hash = bed->hash,
                                        .has_ended = true,
                                        .violation = bed->violation};
    marks_read(out_result->coverage.marks);
    testbed_free(bed);
    dialect_clients_deinit(&clients);
    if (heap_count_live() != live_before) {
        violation_report(&out_result->violation, "leak", "the run leaves %zu bytes behind",
                         heap_count_live() - live_before);
    }
}
