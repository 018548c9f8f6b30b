/* A node that no commit waits for lets others on its processor go first (docs/decisions/0089). */
#ifndef Q_NODE_REPLICA_YIELDING_H
#define Q_NODE_REPLICA_YIELDING_H

#include "node/replica/replica.h"

/* The node does not yield for at least so long. */
void yielding_pause(struct node *node, uint64_t duration_ms);
/* Before Raft is told that a save is durable. */
void yielding_note_save(struct replica *replica);
/* Before entry `next` is applied. *at_rows is 0 for the first one of a batch. */
void yielding_step(const struct replica *replica, raft_index next, uint64_t *at_rows);

#endif
