/* node/control/membership/split_brain.h and its neighbours for tests that replace the node: it has
 * met no other cluster, and waits for nothing. */
#ifndef Q_TESTS_HARNESS_FAKE_CLAIMS_H
#define Q_TESTS_HARNESS_FAKE_CLAIMS_H

#include "base/err.h"
#include "compat/common/node/eviction_check.h"
#include "node/control/health/local_status.h"
#include "node/control/health/readiness.h"
#include "node/control/membership/boot/ignored_list.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/set_aside.h"
#include "node/control/membership/split_brain.h"
#include "node/offline/failover/survivor.h"

#include <stdio.h>

size_t node_foreign_clusters(const struct control *control,
                             struct foreign_status out[FOREIGN_CLUSTERS_MAX])
{
    (void)control;
    (void)out;
    return 0;
}

size_t node_former_clusters(const struct control *control, uint64_t out[FOREIGN_CLUSTERS_MAX])
{
    (void)control;
    (void)out;
    return 0;
}

bool node_refuses_writes(const struct node_context *ctx)
{
    (void)ctx;
    return false;
}

bool node_is_claimed(const struct control *control)
{
    (void)control;
    return false;
}

bool membership_is_blocked(const struct control *control)
{
    (void)control;
    return false;
}

bool node_awaits_keys(const struct control *control, const struct cluster_shard *shard)
{
    (void)control;
    (void)shard;
    return false;
}

int node_keep_cluster(struct control *control, uint64_t cluster_id, char *error, size_t error_size)
{
    (void)control;
    (void)cluster_id;
    (void)snprintf(error, error_size, "this node has not met that cluster");
    return Q_EINVAL;
}

void failover_report(struct node *node, struct buf *out)
{
    (void)node;
    buf_append_text(out, "report");
}

int failover_obey(struct node *node, struct bytes order, char *error, size_t error_size)
{
    (void)node;
    (void)order;
    (void)snprintf(error, error_size, "this node belongs to another cluster");
    return Q_EINVAL;
}

enum ignored_list node_ignored_list(const struct control *control,
                                    struct cluster_address *out_nonmember)
{
    (void)control;
    (void)out_nonmember;
    return IGNORED_LIST_NONE;
}

const struct set_aside *node_set_aside_at(const struct control *control, size_t place)
{
    (void)control;
    (void)place;
    return NULL;
}

enum eviction_state eviction_state_of(const struct control *control,
                                      node_id id,
                                      uint64_t named_at_ms)
{
    (void)named_at_ms;
    return node_is_alive(control, id) ? EVICTION_ALIVE : EVICTION_DEAD;
}

bool eviction_is_needed(const struct control *control, node_id id, uint64_t named_at_ms)
{
    return eviction_state_of(control, id, named_at_ms) == EVICTION_ALIVE;
}

node_id eviction_awaited_at(const struct node_context *ctx, const char *peer)
{
    (void)ctx;
    (void)peer;
    return NODE_NONE;
}

#endif
