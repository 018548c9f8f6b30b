/* `quorate bench replicas`: runs the benchmark scenarios of the older system that the dialect
 * `replicas` imitates. */
#ifndef Q_COMPAT_REPLICAS_CLI_REPLICAS_BENCH_H
#define Q_COMPAT_REPLICAS_CLI_REPLICAS_BENCH_H

#include "cli/text/output.h"
#include "compat/replicas/cli/replicas_client.h"

/* Runs the scenarios against an empty server, and prints a table of the older system's times beside
 * Quorate's. Unless `keys` is 0, repeats both replication strategies with that many keys. Returns
 * CLI_ERROR if an answer was wrong, which invalidates the times. */
enum cli_exit replicas_bench_run(const struct replicas_client *client,
                                 size_t keys,
                                 FILE *out,
                                 FILE *errors);

#endif
