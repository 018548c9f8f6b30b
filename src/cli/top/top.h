/* `quorate top`: a cluster as it lives, drawn anew each second; or once, for scripts.
 *
 * The status comes from one node, the numbers from each. When the one is gone another one is asked.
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
