/* The functions of a local Raft replica (groups/replica_state.h), which connects Raft to the log,
 * the peers and the state machine. */
#ifndef Q_NODE_RAFT_REPLICA_H
#define Q_NODE_RAFT_REPLICA_H

#include "node/groups/replica_state.h"
#include "node/raft/liveness.h"
#include "node/raft/shard_clock.h"

/* replica.c */
/* Makes room in the log's ring buffer for `count` more entries, and for those that Raft may add by
 * itself. */
void replica_make_room(struct replica *replica, size_t count);
/* Appends entries [first, last] of raft's log to the write-ahead log. */
void replica_log_entries(struct replica *replica, raft_index first, raft_index last);
/* Shrinks the ring if it is nearly empty. */
void replica_shrink_ring(struct replica *replica);
/* Matches the payloads to the log: releases those of removed entries, and sets NULL for entries
 * that Raft added itself. */
void replica_sync_payloads(struct replica *replica);
void replica_set_payload(struct replica *replica, raft_index index, struct payload *payload);
/* The log's reference to the memory of an entry's payload, which is NULL if it has none. */
static inline struct payload **replica_payload_slot(struct replica *replica, raft_index index)
{
    return &replica->payloads[index & (replica->capacity - 1)];
}
/* Schedules replica_collect. Call it after any input to Raft. */
void replica_touch(struct replica *replica);
/* True while a snapshot of the group is being installed: its state machine is not usable. */
bool replica_is_installing(const struct replica *replica);
/* Whether the state machine may be read and applied to: it is neither being replaced by a snapshot
 * nor quarantined. */
static inline bool replica_is_usable(const struct replica *replica)
{
    return !replica_is_installing(replica) && !replica->quarantine.is_up;
}
/* Whether Raft may run: the rollback check is done, and no snapshot is being installed. */
bool replica_is_running(const struct replica *replica);
/* The replies of the batch that is being applied, one after the other. */
struct bytes replica_batch_replies(const struct replica *replica);
/* Whether the replica may still lack keys that were written before it was created or started. If
 * so, it must not answer reads by itself. */
bool replica_is_filling(const struct replica *replica);
/* Updates the node's totals after the size of the replica's log has changed. */
void replica_note_log(struct replica *replica);
/* The last entry that is durable here and known to be committed. After a restart it can be above
 * Raft's commit index, which begins at the applied index. */
raft_index replica_durable_commit(const struct replica *replica);
/* Writes term, vote, the log's start and its members as the group's STATE record. */
wal_lsn replica_save_state(struct replica *replica, struct raft_hard_state hard);
/* Returns how stale the local state may be, in ms, judged by the leader's commit indexes;
 * UINT64_MAX if that is not known. */
uint64_t replica_age_ms(const struct replica *replica);

struct group_state {
    struct raft_hard_state hard;
    raft_index start_index;
    raft_term start_term;
    raft_index fenced_at; /* Applied index at which it was quarantined; 0 = it is not. */
    /* With promised_index: the last entry that an earlier, deleted replica on this node
     * acknowledged (raft_recover_promise). */
    raft_term promised_term;
    raft_index promised_index;
    bool is_retired; /* The replica was removed: entries before this record are void. */
    struct raft_configuration members; /* The configuration at start_index. */
    bool knows_members;                /* False in old records, which lack `members`. */
    raft_index committed;              /* A lower bound of the commit index. */
};
/* Layout of a STATE record: format u8, term, vote u32, start index, start term, fenced_at, promised
 * term, promised index, retired u8, members, committed. Other numbers are u64. */
#define GROUP_STATE_SIZE_MAX (62 + RAFT_CONFIGURATION_SIZE_MAX)
void group_state_write(struct writer *w, const struct group_state *state);
bool group_state_read(struct bytes in, struct group_state *out_state);

/* raft_batch.c */
void raft_batches_send(struct groups *groups);

/* members.c */
/* Proposes `target` as the configuration. Returns the errors of raft_propose_configuration. */
int replica_change_members(struct replica *replica,
                           const struct raft_configuration *target,
                           raft_index *out_index);

#endif
