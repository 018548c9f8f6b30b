/* Reports the node's memory use to the ledger that divides the memory budget
 * (base/resources/ledger.h). */
#ifndef Q_NODE_MEMORY_TURN_H
#define Q_NODE_MEMORY_TURN_H

#include <stdint.h>

struct node;

/* If a tick is due: reports the node's accounts, and resumes the requests that got memory. */
void node_memory_turn(struct node *node);
/* Returns when the next ledger tick is due; UINT64_MAX if an idle node needs none. */
uint64_t node_memory_deadline(const struct node *node);

#endif
