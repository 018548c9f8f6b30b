#include "sim/run/seed.h"

#include "sim/audit/heap_count.h"
#include "sim/dialect/run.h"
#include "sim/operator/growth.h"
#include "sim/operator/operator.h"
#include "sim/scenario/access/closing.h"
#include "sim/scenario/access/revoking.h"
#include "sim/scenario/apply_backlog.h"
#include "sim/scenario/departures.h"
#include "sim/scenario/disk_pressure.h"
#include "sim/scenario/double_bootstrap.h"
#include "sim/scenario/empty_restarts.h"
#include "sim/scenario/large_reads.h"
#include "sim/scenario/late_copies.h"
#include "sim/scenario/leader_zones.h"
#include "sim/scenario/missing_keys.h"
#include "sim/scenario/new_addresses.h"
#include "sim/scenario/returning_masters.h"
#include "sim/scenario/small_disks.h"
#include "sim/scenario/split_brain.h"
#include "sim/scenario/spreading_damage.h"

#define OPERATOR_ONE_SEED_IN 8
#define ZONES_SALT           UINT64_C(0x5350414E00000001)
#define FAILOVER_SALT        UINT64_C(0x4641494C4F560001)
#define OPERATOR_SALT        UINT64_C(0x4F50455241544F53)

/* A scenario builds a cluster of its own, for its share of the seeds. */
struct scenario {
    uint64_t one_seed_in;
    uint64_t salt; /* Makes each scenario choose different seeds. */
    /* Exactly one of these two is set. The count of rare events is used by the scenario's unit
     * test. */
    void (*run)(uint64_t seed, struct violation *violation);
    uint64_t (*run_and_count)(uint64_t seed, struct violation *violation);
};

/* The first three choose their seeds themselves, from the generator that also plans their run. */
static const struct scenario SCENARIOS[] = {
    {1, 0, .run = split_brain_check},
    {1, 0, .run = double_bootstrap_check},
    {1, 0, .run = new_addresses_check},
    {8, UINT64_C(0x454D505459000001), .run_and_count = empty_restarts_run},
    {8, UINT64_C(0x4445504152540001), .run = departures_run},
    {8, UINT64_C(0x4449534B00000001), .run_and_count = disk_pressure_run},
    {8, UINT64_C(0x5A4F4E4553000001), .run = leader_zones_run},
    {12, UINT64_C(0x4D41535445520001), .run = returning_masters_run},
    {8, UINT64_C(0x5350524541440001), .run = spreading_damage_run},
    {8, UINT64_C(0x4C41524745000001), .run = large_reads_run},
    {12, UINT64_C(0x534D414C4C000001), .run_and_count = small_disks_run},
    {12, UINT64_C(0x5245414459000001), .run = apply_backlog_run},
    {6, UINT64_C(0x434F504945530001), .run_and_count = late_copies_run},
    {8, UINT64_C(0x4D495353494E4701), .run_and_count = missing_keys_run},
    {8, UINT64_C(0x47524F5754480001), .run = growth_run},
    {8, UINT64_C(0x434C4F53494E4701), .run = closing_run},
    {8, UINT64_C(0x5245564F4B450001), .run = revoking_run},
};

static bool is_chosen(uint64_t seed, uint64_t one_seed_in, uint64_t salt)
{
    struct prng prng;
    prng_init(&prng, seed ^ salt);
    return prng_chance(&prng, 1, one_seed_in);
}

static void run_scenario(const struct scenario *scenario,
                         uint64_t seed,
                         struct violation *violation)
{
    if (!is_chosen(seed, scenario->one_seed_in, scenario->salt)) {
        return;
    }
    if (scenario->run != NULL) {
        scenario->run(seed, violation);
    } else {
        (void)scenario->run_and_count(seed, violation); /* A single seed may count none. */
    }
}

static void run_operator(const struct sim_options *options, struct violation *violation)
{
    struct operator_result result = {0};
    if (is_chosen(options->seed, OPERATOR_ONE_SEED_IN, OPERATOR_SALT)) {
        result = operator_run(options->seed, options->verbose, violation);
    }
    if (!violation->found && is_chosen(options->seed, OPERATOR_ONE_SEED_IN, ZONES_SALT)) {
        result = operator_run_in_zones(options->seed, options->verbose, violation);
    }
    if (!violation->found && is_chosen(options->seed, OPERATOR_ONE_SEED_IN, FAILOVER_SALT)) {
        result = operator_run_failovers(options->seed, options->verbose, violation);
    }
    if (violation->found) {
        violation->at_us = result.simulated_ms * MILLISECOND;
    }
}

static void check_leaks(size_t live_before, struct violation *violation)
{
    if (heap_count_live() != live_before) {
        violation_report(violation, "leak", "the scenarios leave %zu bytes behind",
                         heap_count_live() - live_before);
    }
}

static void run_only_failovers(const struct sim_options *options, struct world_result *out_result)
{
    const size_t live_before = heap_count_live();
    struct violation violation = {0};
    marks_clear();
    const struct operator_result result =
        operator_run_failovers(options->seed, options->verbose, &violation);
    check_leaks(live_before, &violation);
    violation.at_us = violation.found ? result.simulated_ms * MILLISECOND : 0;
    *out_result = (struct world_result){.seed = options->seed,
                                        .simulated_us = result.simulated_ms * MILLISECOND,
                                        .operations = result.operations,
                                        .faults = result.failures,
                                        .hash = result.hash,
                                        .has_ended = true,
                                        .violation = violation};
    marks_read(out_result->coverage.marks);
}

void seed_run(const struct sim_options *options, struct world_result *out_result)
{
    if (options->failovers) {
        run_only_failovers(options, out_result);
        return;
    }
    if (options->dialect != 0) {
        dialect_run(options, out_result);
        return;
    }
    world_run(options, out_result);
    if (options->skips_scenarios || options->mixed_focus || options->sequence_focus ||
        options->partition_nodes > 0 || options->catch_up != CATCH_UP_OFF) {
        return;
    }
    struct violation *violation = &out_result->violation;
    const size_t live_before = heap_count_live();
    for (size_t i = 0; i < sizeof SCENARIOS / sizeof SCENARIOS[0] && !violation->found; i++) {
        run_scenario(&SCENARIOS[i], options->seed, violation);
    }
    if (!violation->found) {
        run_operator(options, violation);
    }
    check_leaks(live_before, violation);
    marks_read(out_result->coverage.marks);
}
