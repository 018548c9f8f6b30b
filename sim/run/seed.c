#include "sim/run/seed.h"

#include "sim/audit/heap_count.h"
#include "sim/operator/operator.h"

#define OPERATOR_ONE_SEED_IN 8

static struct operator_result run_operator(const struct sim_options *options,
                                           struct violation *violation)
{
    const size_t live_before = heap_count_live();
    const struct operator_result result = operator_run(options->seed, options->verbose, violation);
    if (heap_count_live() != live_before) {
        violation_report(violation, "leak", "the operator's run leaves %zu bytes behind",
                         heap_count_live() - live_before);
    }
    if (violation->found) {
        violation->at_us = result.simulated_ms * MILLISECOND;
    }
    return result;
}

void seed_run(const struct sim_options *options, struct world_result *out_result)
{
    world_run(options, out_result);
    struct prng prng;
    prng_init(&prng, options->seed ^ UINT64_C(0x4F50455241544F53));
    if (!out_result->violation.found && options->partition_nodes == 0 &&
        !options->skips_scenarios && prng_chance(&prng, 1, OPERATOR_ONE_SEED_IN)) {
        (void)run_operator(options, &out_result->violation); /* Only its verdict counts here. */
    }
}
