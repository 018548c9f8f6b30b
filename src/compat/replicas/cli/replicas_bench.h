/* `quorate bench replicas`: the scenarios that the older system was measured with. */
#ifndef Q_COMPAT_REPLICAS_CLI_REPLICAS_BENCH_H
#define Q_COMPAT_REPLICAS_CLI_REPLICAS_BENCH_H

#include "cli/text/output.h"
#include "compat/replicas/cli/replicas_client.h"

/* Runs them on a server without keys, and prints a table with the older figures beside ours. Both
 * strategies once more with `keys` keys, unless that is 0. CLI_ERROR when an answer was wrong: then
 * a figure means nothing. */
enum cli_exit replicas_bench_run(const struct replicas_client *client,
                                 size_t keys,
                                 FILE *out,
                                 FILE *errors);

#endif
