/* A campaign runs many seeds in worker processes, so that a seed which crashes its process is still
 * reported. */
#ifndef Q_SIM_RUN_CAMPAIGN_H
#define Q_SIM_RUN_CAMPAIGN_H

#include "sim/run/coverage.h"
#include "sim/run/report.h"

struct campaign_options {
    struct option_changes changes; /* The given options; the others are drawn per seed. */
    bool verbose;
    struct origin origin;
    uint64_t first_seed;
    uint64_t seed_count;
    uint32_t jobs;
    uint64_t time_limit_ms; /* No new seed is started after this time; 0 = no limit. */
    bool stop_at_violation;
    bool print_hashes; /* One line a seed: seed=N hash=X */
};

struct campaign_result {
    uint64_t seeds;
    uint64_t simulated_us; /* The sum of all seeds' simulated times. */
    uint64_t operations;
    uint64_t faults;
    uint64_t violations;
    uint64_t undecided;                 /* Keys whose linearizability took too long to check. */
    uint64_t heap_peak;                 /* The highest heap peak of any seed, in bytes. */
    uint64_t heap_peak_seed;            /* The seed with that peak. */
    struct partition_summary partition; /* When partitions are enumerated. */
    struct coverage coverage;
    uint64_t hash; /* Does not depend on the order in which seeds ended. */
};

/* Returns false if the options of one of the seeds contradict each other. Then *out_error says why,
 * and *out_seed is that seed. */
bool campaign_fits(const struct campaign_options *options,
                   uint64_t *out_seed,
                   const char **out_error);
/* Runs one seed in this process. campaign_fits must have accepted the options. */
void campaign_run_seed(const struct campaign_options *options,
                       uint64_t seed,
                       struct world_result *out);
/* Runs all seeds in `jobs` worker processes, and prints each violation. */
void campaign_run(const struct campaign_options *options, struct campaign_result *result);
/* Prints the heap peak, and the summary line:
 *   seeds=N hours=H ops=N faults=N violations=N undecided=N hash=X */
void campaign_print(const struct campaign_result *result);

#endif
