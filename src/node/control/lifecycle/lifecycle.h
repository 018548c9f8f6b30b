/* Recovers, starts, compacts and retires this node's Raft and leaderless replicas. */
#ifndef Q_NODE_CONTROL_LIFECYCLE_LIFECYCLE_H
#define Q_NODE_CONTROL_LIFECYCLE_LIFECYCLE_H

#include "node/raft/replica.h"

struct startup; /* What the log said, between opening it and starting the replicas. */

/* lifecycle.c */
/* The groups that the list, the cluster's genesis or the stored map tells of, whichever is known.
 * Before any request, and when the cluster has formed. Q_OK, or the error of the map's file. */
int groups_open(struct control *control, char *error, size_t error_size);
/* The view has a newer map: this node lives by it from now on. */
void groups_follow_map(struct control *control);
/* The groups there seemed to be are forgotten, and whoever waits for them is told that nothing was
 * done. No replica may run. */
void groups_forget_guess(struct control *control);
/* Peers and routes of the first map this node has; groups_start has yet to come. */
void groups_take_map(struct control *control);
/* Allocate and free control->lifecycle. lifecycle_deinit stops the replicas. */
void lifecycle_init(struct control *control);
void lifecycle_deinit(struct control *control);
/* Starts the Raft and leaderless replicas that this node should have, from what was recovered. */
int groups_start(struct control *control, struct startup *recovery, char *error, size_t error_size);

/* retire.c */
/* This node is to have a replica of the group, which is in the map: one is started with an empty
 * log and the members that the group began with, or, if what an earlier one left has still to be
 * deleted, soon. One that was about to be retired stays. Nothing else happens when it is there.
 * When it fails, the node has failed. */
int groups_start_replica_now(struct control *control, group_id group);
/* The replica is to go for good: not before no leader has spoken to it for a while, because who is
 * behind with the map must not forget what a leader counts on. Its state and log are deleted; what
 * remains is a STATE with its term, vote, and how far its log went. */
void groups_retire(struct control *control, struct replica *replica);
/* Deletes the replica at once with all that it has promised, because its group has begun anew with
 * terms from `term` on. If the map wants one here, an empty one is started soon. */
void replica_reset(struct control *control, struct replica *replica, raft_term term);
void retire_tick(struct control *control);
uint64_t retire_deadline(const struct control *control);

/* startup.c */
int startup_open_log(struct control *control, struct startup **out, char *error, size_t error_size);
/* Q_OK when the log holds nothing, as it must before there is a map; Q_ECORRUPT with a text. */
int startup_expect_nothing(const struct startup *recovery, char *error, size_t error_size);
/* Of a node that has no log yet. */
struct startup *startup_empty(void);
void startup_free(struct startup *recovery);

/* log_compaction.c */
void log_compaction_tick(struct control *control);
uint64_t log_compaction_deadline(const struct control *control);
/* Cuts the logs toward a limit that the memory ledger has lowered. No shard waits for that. */
void log_compaction_follow_ledger(struct control *control);

#endif
