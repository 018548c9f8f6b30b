/* `quorate member`: lists, adds, removes, replaces and drains nodes.
 *
 * Before each change, cli/admin/quorum.h forecasts the quorums that result, and the current and
 * future quorums are printed. A change that would cost a group its majority is not requested,
 * unless it is forced. Forcing does not override the cluster map's own checks.
 */
#ifndef Q_CLI_ADMIN_MEMBER_H
#define Q_CLI_ADMIN_MEMBER_H

#include "cli/connect/cluster_client.h"

struct member_request {
    struct cluster_client client;
    int64_t node;        /* The node to remove, replace or drain. */
    const char *address; /* For add and replace: the peer address of the new node. */
    bool is_forced;
    bool takes_back; /* For drain: cancel the drain instead. */
    bool waits;      /* Wait until the change is complete, printing progress. */
    uint64_t wait_ms;
    int poll_ms; /* Interval between progress checks. */
};

enum cli_exit member_list(const struct cluster_client *client);
enum cli_exit member_add(const struct member_request *request);
enum cli_exit member_remove(const struct member_request *request);
enum cli_exit member_replace(const struct member_request *request);
enum cli_exit member_drain(const struct member_request *request);

#endif
