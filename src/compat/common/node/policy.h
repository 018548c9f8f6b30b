/* Hooks that the profiles of older systems add to a node: a keyspace for the dialect, manual
 * placement of replicas, reserved member addresses, and the rebuild of the cluster map. */
#ifndef Q_COMPAT_COMMON_NODE_POLICY_H
#define Q_COMPAT_COMMON_NODE_POLICY_H

#include "node/control/membership/policy.h"

/* For node_options.policy. */
extern const struct node_policy DIALECT_POLICY;

#endif
