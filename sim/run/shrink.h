/* Shrinks a failing run: fewer operations, nodes, fault classes and individual faults.
 *
 * A smaller run is accepted if it fails in the same way: with the same checker or, if the process
 * died, the same failed check. Every change of an option alters the run's random timing, so a bug
 * that depends on timing may not show although its cause remains. Each step is therefore also tried
 * with a few values of the option `variation`, which changes only that randomness. Later rounds try
 * more values, because their runs are short. Faults keep their time and their target
 * (sim/fault/faults.c), and so can be left out one by one.
 */
#ifndef Q_SIM_RUN_SHRINK_H
#define Q_SIM_RUN_SHRINK_H

#include "sim/run/options.h"

#define SHRINK_JOBS_MAX 16

struct shrink_limits {
    uint32_t jobs;          /* Processes at a time; at most SHRINK_JOBS_MAX. */
    uint64_t time_limit_ms; /* At this limit, the smallest run so far is the result. */
};

/* Replaces `options` with those of the smallest failing run found, and prints its progress on
 * stdout. Returns false if the given run does not fail. */
bool shrink(struct sim_options *options, const struct shrink_limits *limits);

#endif
