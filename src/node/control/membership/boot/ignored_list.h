/* Detects that --cluster is being ignored against the operator's intent. A stored cluster takes
 * precedence over that list, but sometimes the list is evidently meant to form a new cluster. A
 * list that is merely out of date is not reported. */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_BOOT_IGNORED_LIST_H
#define Q_NODE_CONTROL_MEMBERSHIP_BOOT_IGNORED_LIST_H

#include "core/cluster/genesis.h"
#include "node/parts.h"

enum ignored_list {
    IGNORED_LIST_NONE,
    /* This node's list names more nonmembers than removals of members can explain. */
    IGNORED_LIST_OWN,
    IGNORED_LIST_OTHER /* A nonmember lists this node, and wants to found a cluster with it. */
};

/* Unless the result is IGNORED_LIST_NONE, sets `out_nonmember` to the address of one such
 * nonmember. */
enum ignored_list node_ignored_list(const struct control *control,
                                    struct cluster_address *out_nonmember);

#endif
