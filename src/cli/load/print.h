/* Prints the results of a load, in the plan's output format (docs/reference/cli.md). */
#ifndef Q_CLI_LOAD_PRINT_H
#define Q_CLI_LOAD_PRINT_H

#include "cli/load/load.h"

/* Prints one line about the replies that arrived between two times of clock_monotonic_us. */
void load_print_interval(const struct load_plan *plan,
                         const struct latencies *latencies,
                         uint64_t from_us,
                         uint64_t to_us);
void load_print_result(const struct load_plan *plan, const struct load_result *result);

#endif
