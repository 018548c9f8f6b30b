/* Group commit across clients that have just been answered (docs/decisions/0087-gathering.md).
 *
 * Clients that wait for each reply split into two batches that take turns, each with its own syncs.
 * So a leader that is about to answer a small batch holds its next append until those replies are
 * out, and for as long as each poll of the sockets brings further writes. It never sleeps for them.
 */
#ifndef Q_NODE_RAFT_GATHERING_H
#define Q_NODE_RAFT_GATHERING_H

#include "base/ids.h"
#include "node/parts.h"

#include <stddef.h>

#define GATHERING_GROUPS_MAX 64

/* Zeroed = nothing is held. */
struct gathering {
    group_id held[GATHERING_GROUPS_MAX];
    size_t held_count;
    uint64_t waiting; /* Entries that the held groups had at the last look. */
    uint64_t began_ms;
    uint32_t turns;
};

/* Before the output of a turn is collected: holds appends, or lets them go. */
void gathering_turn(struct groups *groups);
/* At once while anything is held, else UINT64_MAX. */
uint64_t gathering_deadline(const struct groups *groups);

#endif
