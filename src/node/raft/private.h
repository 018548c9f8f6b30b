/* The functions of node/raft that only its own folders call. */
#ifndef Q_NODE_RAFT_PRIVATE_H
#define Q_NODE_RAFT_PRIVATE_H

#include "node/groups/private.h"
#include "node/raft/leader_notices.h"
#include "node/raft/replica.h"

/* replica.c */
/* Whether the replica's log must not change, because it will restart after the snapshot that is
 * being installed. */
bool replica_log_is_frozen(const struct replica *replica);
/* Whether this follower applies more slowly than it receives. It must not keep the rest in memory.
 * So it withholds its acknowledgements, which closes the leader's window without wasting what is
 * under way; the leader asks again after each heartbeat. Applying needs no further entries, so this
 * ends by itself. */
bool replica_is_applying_backlog(const struct replica *replica);
/* These append the body of a RAFT message: its group and header, then each of its entries. */
void replica_write_message(const struct replica *replica,
                           const struct raft_message *message,
                           struct buf *out);
void replica_write_entry(const struct raft_entry *entry, struct buf *out);

/* raft_batch.c */
/* Queues a copy of a Raft message that has no entries and begins with its group id.
 * raft_batches_send sends each peer's queue as one message. */
void raft_batch_add(struct groups *groups, node_id to, enum channel channel, struct bytes message);

/* Whether the peer had already been silent for an election timeout when this node last read its
 * messages between two stalls. Further stalls then do not extend its timeout
 * (stall_keepalive.c). */
bool peer_was_silent_before_stall(const struct groups *groups, const struct peer *peer);

#endif
