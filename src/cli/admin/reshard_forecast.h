/* What will cross shards after a reshard, from the samples of all nodes, and the prefix rules that
 * would prevent it. docs/reference/cli.md has the fields of a forecast. */
#ifndef Q_CLI_ADMIN_RESHARD_FORECAST_H
#define Q_CLI_ADMIN_RESHARD_FORECAST_H

#include "cli/connect/cluster_client.h"

/* Combines a list of the nodes' answers. The caller owns the result. */
json_t *reshard_forecast_merge(const json_t *answers, bool may_have_prefixes);
/* Asks every member about `body`, the reshard's. Those that do not answer are listed in `errors`.
 * The caller owns the result. */
json_t *reshard_forecast_fetch(const struct cluster_client *client,
                               const char *path,
                               json_t *body,
                               bool may_have_prefixes);
void reshard_forecast_print(const json_t *forecast, enum cli_output output, FILE *out);

#endif
