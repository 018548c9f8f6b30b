/* Replays archived Raft logs onto a base backup, up to a consistent cut: a state of all shards in
 * which every applied entry has its dependencies (docs/internals/archive.md).
 *
 * The logs of different shards may arrive in any interleaving. An entry is applied once everything
 * that it depends on in other shards is applied, and only if its time is within the limit. So the
 * state is a consistent cut at every moment, and the logs are read once.
 *
 * The base must include group 0, and each keyspace's snapshots must have been taken while its
 * writes were paused. A shard without rows begins empty. All I/O goes through the engine. After an
 * error, only replay_error and replay_free may be called.
 */
#ifndef Q_NODE_OFFLINE_REPLAY_REPLAY_H
#define Q_NODE_OFFLINE_REPLAY_REPLAY_H

#include "db/machine/machine.h"

#define REPLAY_ALL_TIMES UINT64_MAX

/* The state of a shard right after an entry named by replay_add_stop. Valid only during on_stop. */
struct replay_stop {
    const struct machine *machine; /* The state is in this machine's engine. */
    const struct raft_entry *entry;
    uint64_t command_count; /* As in replay_position. */
    size_t tag;
};

struct replay_options {
    struct engine *engine; /* Borrowed. */
    uint64_t until_ms;     /* Entries with a later shard time are left out. */
    keyspace_id keyspace;  /* The only one to replay; KEYSPACE_NONE = all. */
    size_t queue_size_max; /* Bytes of waiting entries in memory; more go to the engine. */
    uint32_t purge_max;    /* Must equal the cluster's setting (struct machine). */
    uint32_t work_max;     /* Likewise. */
    /* Called at each stop. Any result but Q_OK ends the replay, which returns it. */
    int (*on_stop)(void *context, const struct replay_stop *stop);
    void *context;
};

struct replay;

/* The engine must hold the rows of the base. The caller owns the result. */
struct replay *replay_new(const struct replay_options *options);
void replay_free(struct replay *replay);
/* Describes the last error. Empty if it was the engine's. */
const char *replay_error(const struct replay *replay);

/* Requests a call of on_stop if the entry at `index` of `group` is applied. Stops must be added
 * before any entry, in any order. Returns Q_OK or the engine's error. */
int replay_add_stop(struct replay *replay, group_id group, raft_index index, size_t tag);

/* Adds a copy of a shard's next entry, and ignores an entry that the shard already has. Returns
 * Q_OK, Q_ECORRUPT if entries are missing or out of order, Q_EPROTO if one cannot be decoded, or
 * the engine's error. */
int replay_add(struct replay *replay,
               group_id group,
               raft_index index,
               const struct raft_entry *entry);
/* Drops the time limit, also for the entries that were added before. */
void replay_lift_limit(struct replay *replay);
/* Ends the logs, and completes the transactions that are decided. Returns the errors of replay_add,
 * or Q_ESTALE if the base backup holds only one shard's side of a slot migration, and the cut is
 * too early to include the other side. */
int replay_finish(struct replay *replay);

/* ---- after replay_finish ---- */

/* Returns the state machine of group 0 at the cut, with its `map`, scripts and functions.
 * Borrowed. */
struct machine *replay_root(struct replay *replay);
/* Returns the earliest time of an entry that is within the time limit but was not applied, because
 * it depends on an entry that is past the limit or missing. REPLAY_ALL_TIMES = there is none. */
uint64_t replay_held_back_ms(const struct replay *replay);
/* Returns the time of the last write that was added but not applied; 0 = there is none. */
uint64_t replay_left_out_ms(const struct replay *replay);

/* Where the cut lies in one shard's log. */
struct replay_position {
    group_id group;
    raft_index index;
    uint64_t time_ms;
    uint64_t command_count; /* Commands that were applied to the base, without checksum entries. */
    bool is_rolled_forward; /* replay_finish has completed a transaction here, after `index`. */
};
/* Iterates over the shards of a Raft keyspace, starting with *at = 0; returns false after the last.
 * Around a reshard there are more shards than the map lists. */
bool replay_next_shard(const struct replay *replay,
                       keyspace_id keyspace,
                       size_t *at,
                       struct replay_position *out_position);

/* Passes the records (base/backup/record.h) of a shard from replay_next_shard to `take`, in pieces
 * and without an END record. Each key is exported by exactly one shard. Returns Q_OK, or the first
 * error of `take` or the engine. */
int replay_export(struct replay *replay,
                  group_id group,
                  int (*take)(void *context, struct bytes page),
                  void *context);

#endif
