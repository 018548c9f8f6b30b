#include "cli/follow/lock.h"

#include "base/err.h"
#include "base/os/clock.h"

#include <stdio.h>

#define RENEW_MS 1000
#define LEASE_MS 10000
/* Longer than the lease, so that the holder's last command has time to reach the source. */
#define TAKE_OVER_MS 12000
/* The longest wait to delete the key, because the target may be down. */
#define RELEASE_MS 2000
/* A renewal is repeated if it was slow, or an earlier one took effect unnoticed. */
#define RENEW_ATTEMPTS 3

static bool is_own(const struct import_lock *lock)
{
    char prefix[IMPORT_LOCK_VALUE_SIZE];
    (void)snprintf(prefix, sizeof prefix, "%llu ", (unsigned long long)lock->owner);
    return lock->owner != 0 && bytes_starts_with(bytes_of_text(lock->stored), prefix);
}

/* Takes the key's value from the last reply. */
static int take_stored(struct import_lock *lock)
{
    const struct resp_reply_item *reply = &lock->target->first.connection->items[0];
    char value[IMPORT_LOCK_VALUE_SIZE] = "";
    if (reply->type != RESP_TYPE_NIL) {
        if (reply->bytes.size >= sizeof value || reply->bytes.size == 0 ||
            memchr(reply->bytes.data, '\0', reply->bytes.size) != NULL) {
            return target_fail(lock->target, Q_EINVAL,
                               "the key " IMPORT_LOCK_KEY " of keyspace %s is no lock; delete it",
                               lock->target->first.label);
        }
        bytes_to_text(reply->bytes, value, sizeof value);
    }
    if (strcmp(value, lock->stored) != 0) {
        memcpy(lock->stored, value, sizeof value);
        lock->changed_at_ms = clock_monotonic_ms();
    }
    return Q_OK;
}

/* Starts a lease if the key still has the value lock->stored. Returns Q_EAGAIN if it has
 * another. */
static int write_lease(struct import_lock *lock)
{
    char value[IMPORT_LOCK_VALUE_SIZE];
    (void)snprintf(value, sizeof value, "%llu %llu", (unsigned long long)lock->owner,
                   (unsigned long long)++lock->write_count);
    const uint64_t began_ms = clock_monotonic_ms();
    int result = target_compare_and_set(lock->target, IMPORT_LOCK_KEY, bytes_of_text(lock->stored),
                                        bytes_of_text(value));
    result = result == Q_OK ? take_stored(lock) : result;
    if (result != Q_OK) {
        return result;
    }
    if (strcmp(lock->stored, value) != 0) {
        return Q_EAGAIN;
    }
    lock->expires_at_ms = began_ms + LEASE_MS;
    return Q_OK;
}

int import_lock_try(struct import_lock *lock)
{
    struct target *target = lock->target;
    const uint64_t changed_at_ms = lock->changed_at_ms;
    const bool was_free = lock->stored[0] == '\0';
    if (was_free || clock_monotonic_ms() >= changed_at_ms + TAKE_OVER_MS) {
        lock->owner = checkpoint_new_owner();
        return write_lease(lock);
    }
    int result =
        target_ask(target, &target->first, bytes_of_text("GET " IMPORT_LOCK_KEY "\r\n"), 1);
    result = result == Q_OK ? take_stored(lock) : result;
    if (result != Q_OK) {
        return result;
    }
    return lock->stored[0] == '\0' || lock->changed_at_ms == changed_at_ms
               ? Q_EAGAIN
               : target_fail(target, Q_EBUSY, "another cut-over or comparison is running");
}

int import_lock_renew(struct import_lock *lock)
{
    for (int attempt = 0; attempt < RENEW_ATTEMPTS && is_own(lock); attempt++) {
        const int result = write_lease(lock);
        if (result == Q_OK ? clock_monotonic_ms() < lock->expires_at_ms : result != Q_EAGAIN) {
            return result;
        }
    }
    if (is_own(lock)) {
        return target_fail(lock->target, Q_EUNAVAILABLE,
                           "the cluster is too slow to renew the import's lock");
    }
    /* If a user's flush has merely deleted the key, the rest of the lease is kept, for reopening
     * the source. */
    if (lock->stored[0] != '\0') {
        lock->expires_at_ms = 0;
    }
    return target_fail(
        lock->target, Q_ELOCKED,
        lock->owner == 0 ? "the import was not following when this command began"
                         : "this command has lost the import's lock to another one, or to a flush");
}

int import_lock_keep(struct import_lock *lock)
{
    const bool is_due = clock_monotonic_ms() + LEASE_MS >= lock->expires_at_ms + RENEW_MS;
    return is_due && is_own(lock) ? import_lock_renew(lock) : Q_OK;
}

int import_lock_check(struct import_lock *lock)
{
    return clock_monotonic_ms() < lock->expires_at_ms ? Q_OK : import_lock_renew(lock);
}

void import_lock_release(struct import_lock *lock)
{
    struct target *target = lock->target;
    if (is_own(lock)) {
        const struct bytes words[] = {bytes_of_text("DELIFEQ"), bytes_of_text(IMPORT_LOCK_KEY),
                                      bytes_of_text(lock->stored)};
        /* If this fails, the next holder takes the lock over. */
        target->limit_ms = RELEASE_MS;
        (void)target_ask_words(target, &target->first, words, 3);
        target->limit_ms = 0;
    }
    *lock = (struct import_lock){.target = target};
}
