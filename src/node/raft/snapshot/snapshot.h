/* The entry points for sending and receiving the snapshots of Raft groups
 * (docs/internals/snapshots.md). */
#ifndef Q_NODE_RAFT_SNAPSHOT_SNAPSHOT_H
#define Q_NODE_RAFT_SNAPSHOT_SNAPSHOT_H

#include "node/links/peer_message.h"
#include "node/raft/replica.h"

/* send.c */
void snapshot_send_start(struct replica *replica, node_id to);
/* Sends a snapshot to replace a follower's state, even if its log is up to date. */
void snapshot_send_rebuild(struct replica *replica, node_id to);
/* Cancels the outgoing snapshots of a replica that is being removed. */
void snapshot_send_leave(struct replica *replica);
/* Handles a quarantined replica's request for a snapshot. */
void snapshot_send_on_request(struct replica *replica,
                              node_id from,
                              const struct rebuild_request *request);
void snapshot_send_ack(struct groups *groups, node_id from, const struct snapshot_ack *ack);
void snapshot_send_reply(struct groups *groups, node_id from, struct reader *r);
void snapshot_send_tick(struct groups *groups);
/* Cancels all outgoing snapshots. */
void snapshot_send_stop(struct groups *groups);
uint64_t snapshot_send_deadline(const struct groups *groups);
/* Last entry in the earliest snapshot of the group being sent; UINT64_MAX when none is. */
raft_index snapshot_send_index(const struct replica *replica);

/* status.c */
void snapshot_receive_notice(struct groups *groups, struct reader *r);

/* receive_overtaking.c */
void snapshot_receive_chunk(struct replica *replica,
                            node_id from,
                            const struct snapshot_chunk *chunk);

/* receive.c */
void snapshot_receive_leave(const struct replica *replica);
void snapshots_init(struct groups *groups);
void snapshots_deinit(struct groups *groups);
void snapshot_receive_data(struct groups *groups, node_id from, struct reader *r);
void snapshot_receive_tick(struct groups *groups);
uint64_t snapshot_receive_deadline(const struct groups *groups);
/* Whether the engine is ingesting a snapshot of the group. Its rows must not be written then, even
 * if its replica is gone. */
bool snapshot_is_ingesting(const struct groups *groups, group_id group);
/* Stops receiving, at shutdown. Staged snapshot files stay on disk. */
void snapshot_receive_stop(struct groups *groups);
/* At start: finishes an interrupted installation, or prepares to resume an interrupted stream. */
int snapshot_recover(struct groups *groups, char *error, size_t error_size);

/* install.c */
/* Syncs the directory of staged snapshots. */
int snapshot_sync_names(struct node_context *ctx);

#endif
