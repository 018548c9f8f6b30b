/* The node's part of each tick of the memory ledger (base/resources/ledger.h). */
#ifndef Q_NODE_MEMORY_TURN_H
#define Q_NODE_MEMORY_TURN_H

#include <stdint.h>

struct node;

/* If a tick is due: reports the node's accounts, and resumes the requests that got memory. */
void node_memory_turn(struct node *node);
/* UINT64_MAX if an idle node needs no tick. */
uint64_t node_memory_deadline(const struct node *node);

#endif
