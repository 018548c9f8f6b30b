/* The node's part of each tick of the memory ledger (base/ledger.h). */
#ifndef Q_NODE_MEMORY_TURN_H
#define Q_NODE_MEMORY_TURN_H

struct node;

/* If a tick is due: reports the node's accounts, and resumes the requests that got memory. */
void node_memory_turn(struct node *node);

#endif
