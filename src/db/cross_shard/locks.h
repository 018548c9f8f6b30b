/* A shard's locks, as the rest of the state machine and the router see them. */
#ifndef Q_DB_CROSS_SHARD_LOCKS_H
#define Q_DB_CROSS_SHARD_LOCKS_H

#include "db/machine/machine.h"

/* Reads the rows of transactions. Q_OK, Q_ECORRUPT or the engine's error. */
int locks_load(struct machine *machine);
void locks_free(struct machine *machine);

/* Asserts the invariants of the lock table. They hold between two entries. */
void locks_check(const struct machine *machine);

/* Whether a transaction holds the key against writes, by name or with the whole shard. */
bool locks_hold_key(const struct machine *machine, struct bytes key);
/* False after replying that a key of the request is locked. Only if machine->has_locks. */
bool locks_admit(const struct machine *machine, const struct request *request, struct buf *reply);
/* Whether a pause or a transaction holds the whole shard. */
bool locks_stop_all_writes(const struct machine *machine);
/* Whether a transaction may yet write any key: the shard must not take keys from another one. */
bool locks_hold_shard(const struct machine *machine);
/* Whether a transaction may yet write a key that is frozen for another shard. */
bool locks_hold_frozen_keys(const struct machine *machine);

/* An AWAIT has reached the leader, which shows that its sender is alive. Returns for how many ms
 * its answer may be put off; 0 = there is one now. */
uint32_t locks_begin_await(const struct machine *machine, const struct request *await);
/* Whether it has an answer after the entries since. It takes constant time. */
bool locks_can_answer(const struct machine *machine, const struct request *await);

/* A leader has proposed this entry, which takes or releases locks. */
void locks_note_proposed(struct machine *machine, const struct request *lock, raft_index index);
bool locks_may_stop_write(const struct machine *machine, const struct request *write);
/* Whether a write that a leader proposes now may find a key locked when it is applied. The leader
 * has applied the entries of earlier terms. */
static inline bool locks_may_stop(const struct machine *machine, const struct request *write)
{
    return (machine->has_locks | (machine->last_lock_index > machine->meta.applied_index)) &&
           locks_may_stop_write(machine, write);
}

#endif
