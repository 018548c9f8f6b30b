/* The lock that a cut-over or a comparison holds while it closes and reopens an import's source.
 *
 * The lock is a lease in a key of the target (docs/formats/import.md). Expiry is on hold there, so
 * another process takes the lock over when it has seen no renewal for longer than the lease.
 */
#ifndef Q_CLI_FOLLOW_LOCK_H
#define Q_CLI_FOLLOW_LOCK_H

#include "cli/follow/checkpoint.h"
#include "cli/import/state.h"

#define IMPORT_LOCK_VALUE_SIZE 48
/* Between two calls of import_lock_try. */
#define IMPORT_LOCK_POLL_MS 50
/* A holder that waits at most this long for the target still has time to reopen the source. */
#define IMPORT_LOCK_WAIT_MS 5000

/* The caller sets `target` and zeroes the rest. Functions return Q_OK, or an error with
 * target->error. */
struct import_lock {
    struct target *target; /* Borrowed. */
    uint64_t owner;
    uint64_t write_count;
    uint64_t expires_at_ms; /* Of the lease, on the monotonic clock; 0 = the lock is not held. */
    char stored[IMPORT_LOCK_VALUE_SIZE]; /* The key's value at the last read; empty = none. */
    uint64_t changed_at_ms;              /* When `stored` was first seen. */
};

/* One attempt. Q_EAGAIN: the holder may be dead, so try again. Q_EBUSY: the holder is alive. */
int import_lock_try(struct import_lock *lock);
/* Extends the lease. Success proves that nobody else has had the lock since it was taken.
 * Q_ELOCKED: the lock is lost. */
int import_lock_renew(struct import_lock *lock);
/* Renews a held lock about once a second. Call it while waiting. */
int import_lock_keep(struct import_lock *lock);
/* Whether the source may be changed now. It asks the target only if the lease has run out. */
int import_lock_check(struct import_lock *lock);
/* Frees the lock, if it is held. */
void import_lock_release(struct import_lock *lock);

#endif
