/* node/control/membership/claims.h and ignored_list.h for tests that replace the node: it has met
 * no other cluster. */
#ifndef Q_TESTS_HARNESS_FAKE_CLAIMS_H
#define Q_TESTS_HARNESS_FAKE_CLAIMS_H

#include "base/err.h"
#include "node/control/membership/claims.h"
#include "node/control/membership/ignored_list.h"

#include <stdio.h>

size_t node_foreign_clusters(const struct node *node,
                             struct foreign_status out[FOREIGN_CLUSTERS_MAX])
{
    (void)node;
    (void)out;
    return 0;
}

bool node_refuses_writes(const struct node *node)
{
    (void)node;
    return false;
}

bool node_is_claimed(const struct node *node)
{
    (void)node;
    return false;
}

int node_keep_cluster(struct node *node, uint64_t cluster_id, char *error, size_t error_size)
{
    (void)node;
    (void)cluster_id;
    (void)snprintf(error, error_size, "this node has not met that cluster");
    return Q_EINVAL;
}

enum ignored_list node_ignored_list(const struct node *node, struct cluster_address *out_stranger)
{
    (void)node;
    (void)out_stranger;
    return IGNORED_LIST_NONE;
}

#endif
