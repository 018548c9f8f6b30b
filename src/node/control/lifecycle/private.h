/* The state of control/lifecycle, and what only its files call. */
#ifndef Q_NODE_CONTROL_LIFECYCLE_PRIVATE_H
#define Q_NODE_CONTROL_LIFECYCLE_PRIVATE_H

#include "node/control/lifecycle/lifecycle.h"
#include "node/control/lifecycle/replica_drop.h"
#include "node/raft/log/log_tails.h"
#include "node/raft/log/retention.h"

/* Ends the message of a start that fails on the contents of the data directory. */
#define START_ADVICE                                                                               \
    "leave this node stopped and let the others go on; started on an empty data directory it "     \
    "comes back as a new member"

struct lifecycle {
    struct retention_limit retention;
    struct replica_drop drop;
    uint64_t compact_at_ms;    /* Next look at them. */
    uint64_t log_bytes_left;   /* In the logs, after they were last cut for their size. */
    uint64_t log_memory_retry; /* Below this size of the logs, freeing some is not tried again. */
    uint64_t log_memory_low;   /* The lowest since a flush was last started for the ledger. */
    uint64_t flush_poll_at_ms; /* The next check, while ctx->log_awaits_flush. */
    size_t leaving_count;      /* Replicas that are to be retired. */
    struct retired *retired;   /* Owned array: groups that had a replica here, or rows of one. */
    size_t retired_count;
    size_t unclean_count;  /* Of those, whose rows are still there. */
    uint64_t retire_at_ms; /* No look at them before. */
    group_id unseen_group; /* No map that this node has followed had this group or a later one. */
};

/* lifecycle.c */
/* Starts the leaderless replicas that the newest map wants here. When it fails, the node has. */
void groups_start_leaderless(struct control *control);
/* Stops and frees the replica; requests that wait for it find another way. */
void groups_remove(struct control *control, struct replica *replica);

/* retire.c */
/* Deletes the replica's state and log now, and starts an empty one that keeps its promises. */
void retire_and_restart(struct control *control, struct replica *replica);
/* A leaderless replica goes, and all that is left of it: it has passed on what it had. It may come
 * back when that has been deleted for good. */
void groups_retire_leaderless(struct control *control, struct leaderless_replica *replica);
/* At a start: one that was retired, and may have rows still. */
void retire_remember_leaderless(struct control *control, group_id group);
/* What an earlier replica of the group left is still being deleted. */
bool retire_is_busy(const struct control *control, group_id group);
/* The group is gone from the cluster: so does all that is left of it here, at once. */
void groups_forget(struct control *control, group_id group);
/* Writes the tail's STATE, and keeps its entries for archives. */
void retire_keep_tail(struct control *control, const struct log_tail *tail);
/* Records for archives that this node never had an entry of a removed shard. */
void retire_keep_empty_tail(struct control *control, group_id group);
/* What recovery found of a replica that was retired. */
void retire_remember(struct control *control, group_id group, const struct group_state *state);
/* At start: rows of groups that are gone from the cluster, with nothing in the log, are to go. */
int retire_find_rows(struct control *control, char *error, size_t error_size);
void retire_deinit(struct control *control);

/* startup.c */
/* Starts a group's replica from engine and log, and adds it. */
int startup_start_replica(struct control *control,
                          group_id group,
                          struct startup *recovery,
                          char *error,
                          size_t error_size);
/* The same for a replica of a leaderless shard. */
int startup_start_leaderless(struct control *control,
                             group_id group,
                             struct startup *recovery,
                             char *error,
                             size_t error_size);
/* At run time: starts a replica with an empty log, bound by what an earlier one promised (`left`, a
 * retired state; NULL = none), and adds it. */
int startup_start_empty_replica(struct control *control,
                                group_id group,
                                const struct group_state *left,
                                char *error,
                                size_t error_size);
/* The log holds a replica of the group, whether the map says so or not. */
bool startup_has_replica(const struct startup *recovery, group_id group);
/* What the log holds of groups that have no replica here: retired ones are remembered, those gone
 * from the cluster forgotten. Q_OK; Q_ECORRUPT with a text when it holds anything else. */
int startup_expect_known(struct control *control,
                         const struct startup *recovery,
                         char *error,
                         size_t error_size);

#endif
