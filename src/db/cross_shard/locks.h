/* The locks that cross-shard transactions hold in a shard, as the rest of the state machine and the
 * router see them. */
#ifndef Q_DB_CROSS_SHARD_LOCKS_H
#define Q_DB_CROSS_SHARD_LOCKS_H

#include "db/machine/machine.h"

/* Loads the lock table from its rows. Returns Q_OK, Q_ECORRUPT or the engine's error. */
int locks_load(struct machine *machine);
void locks_free(struct machine *machine);

/* Asserts the invariants of the lock table, which hold between two log entries. */
void locks_check(const struct machine *machine);

/* Whether a transaction holds the key against writes, by name or with the whole shard. */
bool locks_hold_key(const struct machine *machine, struct bytes key);
/* Returns false, after appending a redirect, if a key of the request is locked. Call it only if
 * machine->has_locks. */
bool locks_admit(const struct machine *machine, const struct request *request, struct buf *reply);
/* Whether a transaction, or a pause of writes as for a backup, holds the whole shard. */
bool locks_stop_all_writes(const struct machine *machine);
/* Returns the timestamp at which a pause of writes was granted the shard; 0 = none holds it. */
hlc_time locks_paused_at(const struct machine *machine);
/* Whether the shard may lack writes of a transaction that other shards show already. */
bool locks_may_hide_writes(const struct machine *machine);
/* Whether a transaction may yet write any key. The shard must then not take over keys from another
 * shard. */
bool locks_hold_shard(const struct machine *machine);
/* Whether a transaction may yet write a key that is frozen for migration to another shard. */
bool locks_hold_frozen_keys(const struct machine *machine);

/* Called when an AWAIT, a coordinator's wait for its locks, reaches the leader; this shows that the
 * coordinator is alive. Returns for how many ms the answer may be delayed; 0 = answer now. */
uint32_t locks_begin_await(const struct machine *machine, const struct request *await);
/* Whether the entries applied since locks_begin_await have produced an answer to the AWAIT. Takes
 * constant time. */
bool locks_can_answer(const struct machine *machine, const struct request *await);

/* Records that the leader has proposed an entry at `index` that takes or releases locks. */
void locks_note_proposed(struct machine *machine, const struct request *lock, raft_index index);
bool locks_may_stop_write(const struct machine *machine, const struct request *write);
/* Whether the shard has locks, or this replica has proposed some that are not applied yet. */
static inline bool locks_may_exist(const struct machine *machine)
{
    return machine->has_locks | (machine->last_lock_index > machine->meta.applied_index);
}
/* Whether a write that a leader proposes now may find a key locked when it is applied. The leader
 * must have applied the entries of earlier terms. */
static inline bool locks_may_stop(const struct machine *machine, const struct request *write)
{
    return locks_may_exist(machine) && locks_may_stop_write(machine, write);
}

#endif
