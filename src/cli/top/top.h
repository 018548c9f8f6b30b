/* `quorate top`: a live view of a cluster, redrawn every second, or printed once for scripts.
 *
 * The status comes from one node and the metrics from every node. If the status node goes away,
 * another one is asked.
 */
#ifndef Q_CLI_TOP_TOP_H
#define Q_CLI_TOP_TOP_H

#include "cli/connect/cluster_client.h"
#include "cli/top/report.h"

struct top_request {
    struct cluster_client client;
    uint64_t every_ms;
    enum top_view view;
    bool once;
};

enum cli_exit top_run(const struct top_request *request);

#endif
