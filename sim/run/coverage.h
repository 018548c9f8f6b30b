/* Counts what a campaign has reached, by seed: reachability marks in the production code, and
 * classes of faults.
 *
 * A campaign that passes because it reaches nothing is worthless. So `--require-marks` makes a gap
 * in coverage a failure.
 */
#ifndef Q_SIM_RUN_COVERAGE_H
#define Q_SIM_RUN_COVERAGE_H

#include "base/mark.h"
#include "sim/run/feature_pairs.h"
#include "sim/run/options.h"

/* Each class of fault must happen in this percentage of a campaign's seeds. The share is lower for
 * disk damage, because each kind happens at most once per run and the kinds displace each other,
 * and for silent corruption, which is enabled in only one seed of ten, and a damaged last batch, in
 * one of three. */
#define COVERAGE_FAULT_PERCENT  20
#define COVERAGE_DAMAGE_PERCENT 15
#define COVERAGE_SILENT_PERCENT 4

/* The coverage of one seed. */
struct seed_coverage {
    bool marks[MARK_COUNT];
    uint32_t faults[FAULT_CLASSES]; /* How often each class found a target. */
    struct feature_pairs pairs;
};

/* The coverage of many seeds. */
struct coverage {
    uint64_t seeds;
    uint64_t mark_seeds[MARK_COUNT]; /* How many seeds reached each mark. */
    uint64_t fault_seeds[FAULT_CLASSES];
    uint64_t faults[FAULT_CLASSES];
    struct pair_counts pairs;
};

void coverage_add(struct coverage *coverage, const struct seed_coverage *seed);
/* Prints, for each mark, fault class and pair of features, how many seeds reached it. */
void coverage_print(const struct coverage *coverage);
/* Prints a violation of the checker `marks` that names every unreached mark and every fault class
 * that happened in too few seeds. Returns true if there is nothing to report. */
bool coverage_check(const struct coverage *coverage);

#endif
