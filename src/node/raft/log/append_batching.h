/* Decides when a node sends the appends of the shards that it leads, so that each message carries
 * more entries (decision 0087).
 *
 * A message and the sync that it causes cost far more than the entries in them. So the decision is
 * made for each peer, and the waiting appends of all shards leave together: in one write to the
 * socket, for one sync of the peer's log.
 *
 * Only timing is decided here. Raft builds the appends, and holds them until they are released. A
 * *spare* follower is one that the last commit did not need.
 */
#ifndef Q_NODE_RAFT_LOG_APPEND_BATCHING_H
#define Q_NODE_RAFT_LOG_APPEND_BATCHING_H

#include "base/ids.h"
#include "base/list.h"
#include "node/parts.h"

#include <stdbool.h>

struct replica;

/* Registers the replica's waiting appends. Call it after any input to Raft. */
void append_batching_note(struct replica *replica);
/* Calls append_batching_note for every touched replica (one that is queued for work). */
void append_batching_note_touched(struct groups *groups);
/* Call it after Raft has received the peer's reply to an append. */
void append_batching_note_reply(struct replica *replica, node_id from);
/* Releases the appends of every peer that is due, and touches their replicas. */
void append_batching_release(struct groups *groups);
/* When the next peer is due; UINT64_MAX if no append waits. */
uint64_t append_batching_deadline(const struct groups *groups);
/* The number of proposed entries that have been neither sent nor logged. */
uint64_t append_batching_entry_count(const struct groups *groups);

#endif
