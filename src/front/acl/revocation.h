/* Makes sure that no Raft shard serves the old rights after a change of users, although some node
 * does not have the change.
 *
 * Each shard gets a read that only a leader with the change takes (router/forward/forwarding.c).
 * So does group 0: its majority has logged the change, but may not have applied it. Only followers
 * with the change confirm it (raft/driver/messages.c), so a quorum has the change, and no earlier
 * leader can commit. That quorum elects no node without the change. Such a leader sends back what
 * other nodes forward under older users, and those cancel the requests that have lost their rights
 * before they forward any again.
 */
#ifndef Q_FRONT_ACL_REVOCATION_H
#define Q_FRONT_ACL_REVOCATION_H

#include "node/node.h"

#define REVOCATION_READS_MAX 32

struct revocation_read {
    struct node_request request;
    group_id group;
    bool is_used; /* `group` has not confirmed the change yet. */
    bool is_running;
};

/* Zero-initialise. It must not move while it is in use. */
struct revocation {
    struct revocation_read reads[REVOCATION_READS_MAX];
    group_id next_group; /* The groups below this one have got a read. */
};

/* Call in each turn, once this node's map has the change. Returns whether all groups have confirmed
 * it, and otherwise outputs one that has not. */
bool revocation_advance(struct revocation *revocation, struct node *node, group_id *out_waiting);
/* Cancels the reads in flight. */
void revocation_cancel(struct revocation *revocation, struct node *node);

#endif
