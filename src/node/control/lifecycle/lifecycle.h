/* Loads, starts, compacts and retires this node's Raft and leaderless replicas. */
#ifndef Q_NODE_CONTROL_LIFECYCLE_LIFECYCLE_H
#define Q_NODE_CONTROL_LIFECYCLE_LIFECYCLE_H

#include "node/raft/replica.h"

struct startup; /* The log's contents, kept from opening it until the replicas start. */

/* lifecycle.c */
/* Creates the routes to all groups, from the stored map, the genesis map or a guess based on the
 * address list, whichever is known. Call it before any request, and again when the cluster has
 * formed. Returns Q_OK, or the error of the map's file. */
int lifecycle_open(struct control *control, char *error, size_t error_size);
/* Call when the cached map has become newer. Updates peers, routes and replicas to match it. */
void lifecycle_follow_map(struct control *control);
/* Drops the routes that were guessed before the node joined a cluster, and refuses the requests
 * that wait for them. No replica may be running. */
void lifecycle_forget_guess(struct control *control);
/* Sets up peers and routes from the node's first map. Call it before lifecycle_start. */
void lifecycle_take_map(struct control *control);
/* Allocate and free control->lifecycle. lifecycle_deinit stops the replicas. */
void lifecycle_init(struct control *control);
void lifecycle_deinit(struct control *control);
/* Starts the Raft and leaderless replicas that this node should have, from the log's contents. */
int lifecycle_start(struct control *control,
                    struct startup *startup,
                    char *error,
                    size_t error_size);

/* retire.c */
/* Ensures that this node has a replica of the group, which must be in the map. A new replica starts
 * with an empty log and the group's first members; it starts later if an earlier replica's data is
 * still being deleted. A replica that was about to be retired stays. A failure also fails the
 * node. */
int lifecycle_ensure_replica(struct control *control, group_id group);
/* Marks the replica for deletion. That happens only after no leader has contacted it for a while,
 * because a node with an outdated map must not drop entries that a leader relies on. Its state and
 * log are deleted; a STATE record remains with its term, its vote and the end of its log. */
void retire_replica(struct control *control, struct replica *replica);
/* Deletes the replica at once, and forgets what it has acknowledged, because its group has
 * restarted with terms from `term` on. If the map wants a replica here, an empty one is started
 * soon. */
void replica_reset(struct control *control, struct replica *replica, raft_term term);
void retire_tick(struct control *control);
uint64_t retire_deadline(const struct control *control);

/* startup.c */
int startup_open_log(struct control *control, struct startup **out, char *error, size_t error_size);
/* Returns Q_OK if the log is empty, as it must be before there is a map; else Q_ECORRUPT with a
 * message. */
int startup_expect_nothing(const struct startup *startup, char *error, size_t error_size);
/* Returns an empty struct startup, for a node that has no log yet. */
struct startup *startup_empty(void);
void startup_free(struct startup *startup);

/* log_compaction.c */
void log_compaction_tick(struct control *control);
uint64_t log_compaction_deadline(const struct control *control);
/* Compacts the logs in memory when the memory ledger, which divides the node's memory budget, has
 * lowered their limit. Shards keep applying entries meanwhile. */
void log_compaction_follow_ledger(struct control *control);

#endif
