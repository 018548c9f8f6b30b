/* The state of control/lifecycle, which starts, compacts and retires replicas, and the functions
 * private to that folder. */
#ifndef Q_NODE_CONTROL_LIFECYCLE_PRIVATE_H
#define Q_NODE_CONTROL_LIFECYCLE_PRIVATE_H

#include "node/control/lifecycle/lifecycle.h"
#include "node/control/lifecycle/replica_drop.h"
#include "node/raft/retention/log_tails.h"
#include "node/raft/retention/retention.h"

/* Ends the message of a start that fails on the contents of the data directory. */
#define START_ADVICE                                                                               \
    "leave this node stopped and let the others go on; started on an empty data directory it "     \
    "comes back as a new member"

struct lifecycle {
    struct retention_limit retention;
    struct replica_drop drop;
    uint64_t compact_at_ms;    /* Next check for log compaction. */
    uint64_t log_bytes_left;   /* Size of the logs after they were last cut for their size. */
    uint64_t log_memory_retry; /* No new attempt to free log memory is made below this size. */
    uint64_t log_memory_low;   /* Least log memory since the last flush for the memory ledger. */
    uint64_t flush_poll_at_ms; /* The next check, while ctx->log_awaits_flush. */
    size_t leaving_count;      /* Replicas that are to be retired. */
    struct retired *retired;   /* Owned array: groups whose replica here was retired. */
    size_t retired_count;
    size_t unclean_count;   /* Retired groups whose rows are not yet durably deleted. */
    uint64_t retire_at_ms;  /* Next check of those groups. */
    group_id unseen_group;  /* No map that this node has followed had this group or a later one. */
    wal_lsn started_ticket; /* The end of what the replicas have logged at the start. */
    group_id cut_below;     /* Groups below this may have lost records (cut_log.h); 0 = none has. */
    uint64_t cut_poll_at_ms;
};

/* lifecycle.c */
/* Starts the leaderless replicas that the newest map wants here. A failure fails the node. */
void lifecycle_start_leaderless(struct control *control);
/* Stops and frees the replica. Requests that wait for it are routed again. */
void lifecycle_remove_replica(struct control *control, struct replica *replica);

/* retire.c */
/* Deletes the replica's state and log now, and starts an empty replica that keeps its term, its
 * vote and the position of its log's end. */
void retire_and_restart(struct control *control, struct replica *replica);
/* Deletes a leaderless replica that has handed over its writes. A new replica of the shard can
 * start once that deletion is durable. */
void retire_leaderless_replica(struct control *control, struct leaderless_replica *replica);
/* At startup: notes a retired leaderless replica that may still have rows. */
void retire_remember_leaderless(struct control *control, group_id group);
/* Whether the data of an earlier replica of the group is still being deleted. */
bool retire_is_busy(const struct control *control, group_id group);
/* Call when the group has left the cluster. Deletes all its local data at once. */
void retire_forget_group(struct control *control, group_id group);
/* Writes the STATE record of a retired replica's log tail, and keeps its entries for archivers. */
void retire_keep_tail(struct control *control, const struct log_tail *tail);
/* Records for archivers that this node never had an entry of a removed shard. */
void retire_keep_empty_tail(struct control *control, group_id group);
/* Notes a retired Raft replica and its last state, so that its rows are deleted. */
void retire_remember(struct control *control, group_id group, const struct group_state *state);
/* At startup: schedules the deletion of rows whose groups have left the cluster and have nothing in
 * the log. */
int retire_find_rows(struct control *control, char *error, size_t error_size);

/* startup.c */
/* Starts a group's replica from engine and log, and adds it. */
int startup_start_replica(struct control *control,
                          group_id group,
                          struct startup *startup,
                          char *error,
                          size_t error_size);
/* Like startup_start_replica, for a leaderless shard. */
int startup_start_leaderless(struct control *control,
                             group_id group,
                             struct startup *startup,
                             char *error,
                             size_t error_size);
/* At run time: starts and adds a replica with an empty log. `left` is the retired state of an
 * earlier replica, whose vote and acknowledgements bind the new one; NULL = none. */
int startup_start_empty_replica(struct control *control,
                                group_id group,
                                const struct group_state *left,
                                char *error,
                                size_t error_size);
/* Whether the log holds a replica of the group, regardless of the map. */
bool startup_has_replica(const struct startup *startup, group_id group);
/* Handles groups that are in the log but have no replica here: retired ones are remembered, and
 * those that have left the cluster are forgotten. Returns Q_ECORRUPT with a message for any other
 * group. */
int startup_expect_known(struct control *control,
                         const struct startup *startup,
                         char *error,
                         size_t error_size);

#endif
