/* The state and functions that the files of snapshot transfer share. docs/internals/snapshots.md
 * has the design. */
#ifndef Q_NODE_RAFT_SNAPSHOT_SNAPSHOT_PRIVATE_H
#define Q_NODE_RAFT_SNAPSHOT_SNAPSHOT_PRIVATE_H

#include "node/raft/private.h"
#include "node/raft/snapshot/staging.h"

/* Both ends keep an accepted stream this long without hearing from the other. */
#define SNAPSHOT_SILENCE_MS_MAX ((uint64_t)24 * 3600 * 1000)

/* The stream that this node receives. */
struct incoming_snapshot {
    struct snapshot_progress at; /* After the last accepted chunk; index 0 = there is no stream. */
    bool is_complete; /* The last chunk has arrived, so the stream cannot be dropped any more. */
    uint64_t total;
    uint32_t round;     /* The sender's newest count of rewinds. */
    uint32_t room_told; /* Buffer space announced in the last reply. */
    uint64_t heard_at_ms;
    uint64_t chunk_at_ms;
    /* The times of the first and the latest offer from other senders since the last chunk;
     * contested_at_ms 0 = there was none. */
    uint64_t contested_since_ms;
    uint64_t contested_at_ms;
};

/* What is remembered of a transfer, by its group and receiver. */
struct transfer_record {
    struct list link;
    struct snapshot_transfer transfer;
    uint64_t expires_at_ms;
    uint64_t sampled_at_ms; /* The start of the interval that gives the next rate. */
    uint64_t sampled_size;
    bool has_ended;       /* The transfer is not listed, but holds the log a little longer. */
    bool is_abandoned;    /* The transfer holds no log. */
    uint32_t failures;    /* Failed attempts by this node. */
    uint64_t retry_at_ms; /* This node makes no further attempt before this time. */
    /* If the receiver has refused the snapshot for lack of space: its exact size, and the estimate
     * of its size at that time. */
    uint64_t measured_size;
    uint64_t measured_estimate;
};

struct snapshots {
    struct staging *staging; /* Owned. */
    struct incoming_snapshot incoming;
    struct overtaking_receiver *overtaking; /* Owned; NULL = no such stream is being received. */
    struct list records;                    /* Owned. */
    uint64_t sent_count;
};

/* status.c */
/* NULL if there is none. */
struct transfer_record *transfer_find(const struct groups *groups, group_id group, node_id to);
/* Records the progress of an attempt. Rate, attempts and failure of `now` are ignored. */
struct transfer_record *transfer_update(struct groups *groups, const struct snapshot_transfer *now);
/* Records that an attempt has ended without success. Cannot fail. */
struct transfer_record *transfer_fail(struct groups *groups,
                                      const struct snapshot_transfer *attempt,
                                      enum snapshot_failure failure);
/* Forgets the transfer, after keeping the log for `hold_ms` more. */
void transfer_end(struct groups *groups, group_id group, node_id to, uint64_t hold_ms);
void transfer_notify(struct groups *groups, node_id to, const struct snapshot_transfer *transfer);
/* Frees the records that expire by that time. */
void transfers_expire(struct groups *groups, uint64_t now_ms);
/* A leader that did not send a snapshot needs this long to learn that it is installed. */
#define TRANSFER_GRACE_MS 3000

/* send.c */
/* Ends the replica's outgoing streams with that failure. */
void snapshot_send_abort(struct replica *replica, enum snapshot_failure failure);

/* install.c */
enum snapshot_need {
    SNAPSHOT_NEED_NONE,  /* The replica has that state or a later one. */
    SNAPSHOT_NEED_LATER, /* Something must become durable first; the sender will ask again. */
    SNAPSHOT_NEED_NOW
};
/* Whether the replica can use a snapshot at `index` that was taken by the leader of `term`. */
enum snapshot_need snapshot_need_of(const struct replica *replica,
                                    raft_term term,
                                    raft_index index);
/* Stops the replica from using its state. */
void installation_begin(struct replica *replica, raft_index index, raft_term index_term);
/* Lets the replica go on with its old state, which must be untouched. */
void installation_cancel(struct groups *groups);
/* Call it once all rows are in the engine, and repeat until it returns true: then the rows are
 * persistent, and the replica runs on them. A failure stops the node. */
bool installation_complete(struct groups *groups);
/* At startup, with a staged snapshot: tells whether the snapshot is newer than the group's state,
 * and if so syncs the staging directory, so that the old state can be deleted. */
int snapshot_prepare_redo(struct node_context *ctx,
                          group_id group,
                          raft_index index,
                          bool *out_is_newer);
/* At startup: whether the group has a whole state, and so can do without its staged snapshot. */
bool snapshot_may_abandon(struct node_context *ctx, group_id group);
/* Logs that a staged file has failed its verification. */
void snapshot_note_damage(group_id group, const char *path, int err);

/* receive_overtaking.c */
void overtaking_receive_tick(struct groups *groups);
void overtaking_receive_stop(struct groups *groups);
void overtaking_receive_leave(const struct replica *replica);
/* Drops an overtaking stream that has stalled. False if one is still going on. */
bool overtaking_receive_yields(struct groups *groups);
/* At startup: installs snapshots/install, if it exists. */
int overtaking_recover(struct node_context *ctx);

/* receive.c */
/* Logs and records a refusal because of `err`, and returns its kind. */
enum snapshot_failure snapshot_note_refusal(struct groups *groups,
                                            const struct snapshot_transfer *attempt,
                                            int err);

#endif
