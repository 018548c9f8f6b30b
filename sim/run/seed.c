#include "sim/run/seed.h"

#include "sim/audit/heap_count.h"
#include "sim/dialect/run.h"
#include "sim/fault/apply_backlog.h"
#include "sim/fault/departures.h"
#include "sim/fault/disk_pressure.h"
#include "sim/fault/empty_restarts.h"
#include "sim/fault/large_reads.h"
#include "sim/fault/leader_zones.h"
#include "sim/fault/new_addresses.h"
#include "sim/fault/refounding.h"
#include "sim/fault/small_disks.h"
#include "sim/fault/split_brain.h"
#include "sim/fault/spreading_damage.h"
#include "sim/operator/operator.h"

#define OPERATOR_ONE_SEED_IN 8

/* Each scenario builds a cluster of its own, for its share of the seeds. */
static void (*const SCENARIOS[])(uint64_t seed, struct violation *violation) = {
    split_brain_judge, refounding_judge,    new_addresses_judge, empty_restarts_judge,
    departures_judge,  disk_pressure_judge, leader_zones_judge,  spreading_damage_judge,
    large_reads_judge, small_disks_judge,   apply_backlog_judge,
};

static void run_operator(const struct sim_options *options, struct violation *violation)
{
    struct prng prng;
    prng_init(&prng, options->seed ^ UINT64_C(0x4F50455241544F53));
    if (!prng_chance(&prng, 1, OPERATOR_ONE_SEED_IN)) {
        return;
    }
    const struct operator_result result = operator_run(options->seed, options->verbose, violation);
    if (violation->found) {
        violation->at_us = result.simulated_ms * MILLISECOND;
    }
}

void seed_run(const struct sim_options *options, struct world_result *out_result)
{
    if (options->dialect != 0) {
        dialect_run(options, out_result);
        return;
    }
    world_run(options, out_result);
    if (options->skips_scenarios || options->mixed_focus || options->partition_nodes > 0 ||
        options->catch_up != CATCH_UP_OFF) {
        return;
    }
    struct violation *violation = &out_result->violation;
    const size_t live_before = heap_count_live();
    for (size_t i = 0; i < sizeof SCENARIOS / sizeof SCENARIOS[0] && !violation->found; i++) {
        SCENARIOS[i](options->seed, violation);
    }
    if (!violation->found) {
        run_operator(options, violation);
    }
    if (heap_count_live() != live_before) {
        violation_report(violation, "leak", "the scenarios leave %zu bytes behind",
                         heap_count_live() - live_before);
    }
    marks_read(out_result->coverage.marks);
}
