/* Forecasts which multi-key requests will cross shards after a reshard, from the request samples of
 * all nodes, and proposes prefix rules that would prevent it. docs/reference/cli.md describes the
 * fields of a forecast. */
#ifndef Q_CLI_ADMIN_RESHARD_FORECAST_H
#define Q_CLI_ADMIN_RESHARD_FORECAST_H

#include "cli/connect/cluster_client.h"

/* Combines a list of the nodes' answers. The caller owns the result. */
json_t *reshard_forecast_merge(const json_t *answers, bool may_have_prefixes);
/* POSTs `body`, the reshard request, to `path` at every member, and merges the answers. Members
 * that do not answer are listed in the result's `errors`. The caller owns the result. */
json_t *reshard_forecast_fetch(const struct cluster_client *client,
                               const char *path,
                               json_t *body,
                               bool may_have_prefixes);
void reshard_forecast_print(const json_t *forecast, enum cli_output output, FILE *out);

#endif
