/* Keeps a shard's time, at its leader: stamps log entries with cluster time
 * (node/links/cluster_clock.h), and rewinds a shard whose time is ahead of cluster time
 * (db/machine/shard_time.h).
 *
 * Stamps never decrease. Shard time is the stamp minus an *offset*, which a rewind increases.
 */
#ifndef Q_NODE_RAFT_SHARD_CLOCK_H
#define Q_NODE_RAFT_SHARD_CLOCK_H

#include "base/ids.h"
#include "core/raft/log.h"
#include "node/groups/replica_parts.h"
#include "node/parts.h"

#include <stdbool.h>

/* A shard that is further ahead of cluster time is rewound. Well above what the clocks of two
 * leaders may differ by while both agree with the majority. */
#define SHARD_AHEAD_MAX_MS 1000

struct replica;
struct request;

/* The stamp for the leader's next entry. */
hlc_time shard_clock_stamp(struct replica *replica);
/* Whether the leader may serve the request now. If not, the request must wait: cluster time is not
 * settled, or the shard's offset is being changed, which this call may have begun. */
bool shard_clock_admits(struct replica *replica, const struct request *request);
/* Call it before stamping an OP_TAKE, the entry that brings keys from another shard in a reshard.
 * The entry's stamp must be later than those keys' versions and the source shard's time. */
void shard_clock_observe_giver(struct replica *replica, const struct request *take);
/* Whether the shard is ahead of a confirmed cluster time, and is about to be rewound. */
bool shard_clock_is_ahead(const struct replica *replica);
/* Proposes an internal entry. Returns false if the log accepts no entry now. */
bool shard_clock_propose(struct replica *replica, const struct request *request);

/* Call it after entries were applied. */
void shard_clock_applied(struct replica *replica);
void shard_clock_turn(struct replica *replica);
uint64_t shard_clock_deadline(const struct replica *replica);

#endif
