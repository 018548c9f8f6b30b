/* The lock that a cut-over or a comparison holds while it closes an import's source to writes and
 * reopens it.
 *
 * The lock is a lease in a key of the target (docs/formats/import.md). Key expiry is suspended
 * there during an import, so the key has no TTL. Instead, another process takes the lock over when
 * it has seen no renewal for longer than the lease.
 */
#ifndef Q_CLI_FOLLOW_LOCK_H
#define Q_CLI_FOLLOW_LOCK_H

#include "cli/follow/checkpoint.h"
#include "cli/import/state.h"

#define IMPORT_LOCK_VALUE_SIZE 48
/* The interval between two calls of import_lock_try. */
#define IMPORT_LOCK_POLL_MS 50
/* The longest wait of the lock's holder for the target. It leaves enough of the lease to reopen the
 * source afterwards. */
#define IMPORT_LOCK_WAIT_MS 5000

/* The caller sets `target` and zeroes the rest. Functions return Q_OK, or an error with
 * target->error. */
struct import_lock {
    struct target *target; /* Borrowed. */
    uint64_t owner;
    uint64_t write_count;
    /* End of the lease, on the monotonic clock; 0 = the lock is not held. */
    uint64_t expires_at_ms;
    char stored[IMPORT_LOCK_VALUE_SIZE]; /* The key's value at the last read; empty = none. */
    uint64_t changed_at_ms;              /* When `stored` was first seen. */
};

/* Tries once to take the lock. Returns Q_EAGAIN if the holder may be dead, so that the caller
 * should try again, and Q_EBUSY if the holder is alive. */
int import_lock_try(struct import_lock *lock);
/* Extends the lease. Success proves that no other process has had the lock since it was taken.
 * Returns Q_ELOCKED if the lock is lost. */
int import_lock_renew(struct import_lock *lock);
/* Renews a held lock about once a second. Call it while waiting. */
int import_lock_keep(struct import_lock *lock);
/* Returns Q_OK if the lock is still held, so that the source may be changed now. Contacts the
 * target only if the lease has run out. */
int import_lock_check(struct import_lock *lock);
/* Frees the lock, if it is held. */
void import_lock_release(struct import_lock *lock);

#endif
