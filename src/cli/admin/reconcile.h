/* `quorate member reconcile`: makes the membership equal to an orchestrator's list of nodes.
 *
 * Unlisted members are drained while they run, and removed only after they have stopped. A running
 * node exits when it is removed, and the orchestrator would then restart it. Every step may be
 * repeated.
 */
#ifndef Q_CLI_ADMIN_RECONCILE_H
#define Q_CLI_ADMIN_RECONCILE_H

#include "cli/connect/cluster_client.h"

struct reconcile_request {
    const struct cluster_client *client; /* The client's locator need not have found a node yet. */
    /* The wanted members' peer addresses. If a process runs several nodes (--cells), the address of
     * its first node stands for all of them. */
    const json_t *addresses;
    bool only_drains;
    uint64_t wait_ms;        /* For all steps together. */
    uint64_t unreachable_ms; /* Give up when no member has answered for this long; 0 = never. */
};

enum cli_exit reconcile_run(const struct reconcile_request *request);

#endif
