/* `quorate member`: nodes that come, go, and take each other's place.
 *
 * Each change is foretold first (cli/admin/quorum): its quorums now and afterwards are printed, and
 * one that would cost a group its majority is not asked for, unless forced. What the map itself
 * refuses, it refuses also when forced.
 */
#ifndef Q_CLI_ADMIN_MEMBER_H
#define Q_CLI_ADMIN_MEMBER_H

#include "cli/connect/cluster_client.h"

struct member_request {
    struct cluster_client client;
    int64_t node;        /* Remove, replace, drain. */
    const char *address; /* Add, replace: where the new node waits. */
    bool is_forced;
    bool takes_back; /* Drain: no longer. */
    bool waits;      /* Until it is done, and says how far it is. */
    uint64_t wait_ms;
    int poll_ms; /* Between two looks. */
};

enum cli_exit member_list(const struct cluster_client *client);
enum cli_exit member_add(const struct member_request *request);
enum cli_exit member_remove(const struct member_request *request);
enum cli_exit member_replace(const struct member_request *request);
enum cli_exit member_drain(const struct member_request *request);

#endif
