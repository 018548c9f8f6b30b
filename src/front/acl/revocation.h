/* Makes sure that no Raft shard serves the old rights after a change of users, although some node
 * does not have the change.
 *
 * Each shard gets a read that only a leader with the change takes (router/forward/forwarding.c).
 * Only followers with the change confirm it (raft/driver/messages.c), so a quorum has the change,
 * and no earlier leader can commit. That quorum elects no node without the change. Such a leader
 * sends back what other nodes forward under older users, and those cancel the requests that have
 * lost their rights before they forward any again.
 */
#ifndef Q_FRONT_ACL_REVOCATION_H
#define Q_FRONT_ACL_REVOCATION_H

#include "node/node.h"

#define REVOCATION_READS_MAX 32

struct revocation_read {
    struct node_request request;
    group_id group; /* 0 = the read is unused. */
    bool is_running;
};

/* Zero-initialise. It must not move while it is in use. */
struct revocation {
    struct revocation_read reads[REVOCATION_READS_MAX];
    group_id last_group; /* The shards up to this one have got a read. */
};

/* Call in each turn, once this node's map has the change. Returns a shard that has not confirmed it
 * yet, or 0 if all have. */
group_id revocation_advance(struct revocation *revocation, struct node *node);
/* Cancels the reads in flight. */
void revocation_cancel(struct revocation *revocation, struct node *node);

#endif
