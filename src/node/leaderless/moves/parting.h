/* Origins that have left a leaderless shard.
 *
 * A shard may have had any number of replicas, and V has room for a few. When all that there are
 * have the same of one that has left, and it is stable, the floor of V can say so, and its place is
 * free.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_PARTING_H
#define Q_NODE_LEADERLESS_MOVES_PARTING_H

#include "core/leaderless/message.h"
#include "core/raft/log.h"

struct copy;

/* Of a copy: which peers agree with it on what those have written. */
struct parting {
    uint64_t about; /* cluster_shard.changed */
    size_t count;
    node_id nodes[REPLICAS_MAX];
    raft_index end; /* Entry by which they are forgotten; 0 = none is under way. */
};

void parting_reported(struct copy *copy, node_id from, const struct leaderless_message *report);
void parting_turn(struct copy *copy);
/* While the log is read again, before an origin is added: makes room when there is none, for the
 * log may tell of origins that were forgotten before the last ones came. */
void parting_recover(struct copy *copy);
/* Some entry of V is of an origin that has left. */
bool parting_is_due(const struct copy *copy);

#endif
