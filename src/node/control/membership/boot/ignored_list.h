/* A stored cluster takes precedence over --cluster. This finds the cases in which somebody
 * evidently expects the list to form a cluster all the same. A list that is merely out of date is
 * not one. */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_BOOT_IGNORED_LIST_H
#define Q_NODE_CONTROL_MEMBERSHIP_BOOT_IGNORED_LIST_H

#include "core/cluster/genesis.h"
#include "node/parts.h"

enum ignored_list {
    IGNORED_LIST_NONE,
    IGNORED_LIST_OWN,  /* This node's list has more nonmembers than the cluster has former members.
                        */
    IGNORED_LIST_OTHER /* A nonmember lists this node, and wants to found a cluster with it. */
};

/* `out_nonmember` is such an address, unless the result is IGNORED_LIST_NONE. */
enum ignored_list node_ignored_list(const struct control *control,
                                    struct cluster_address *out_nonmember);

#endif
