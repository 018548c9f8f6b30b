/* Observes a running `quorate import redis --follow` from another process, for the cut-over and for
 * comparisons. It reads the import's head (checkpoint.h), and compares it with the offsets of the
 * source's masters. */
#ifndef Q_CLI_FOLLOW_OBSERVER_H
#define Q_CLI_FOLLOW_OBSERVER_H

#include "cli/follow/lock.h"

/* Functions return Q_OK, or an error with target.error. */
struct observer {
    struct target target;
    struct checkpoint checkpoint; /* As last read. */
    struct masters masters;
    struct import_lock lock;
};

/* Connects to nothing yet. The arguments are borrowed; the caller owns the result. */
struct observer *observer_new(const struct cluster_client *client,
                              const char *keyspace,
                              const struct import_redis_options *source);
/* Also releases the lock. */
void observer_free(struct observer *observer);

/* Takes the import's lock and reads the head. If there is no usable copy to protect, returns Q_OK
 * without the lock. Returns Q_EBUSY if another process holds the lock. */
int observer_lock(struct observer *observer);
/* Waits until the target has everything that the source has executed so far. Fails at `until_ms` of
 * the monotonic clock, and earlier if no importer is alive. */
int observer_catch_up(struct observer *observer, uint64_t until_ms);
/* Sends CLIENT PAUSE WRITE to each master that observer_catch_up has found. Returns Q_EINVAL if one
 * refuses. */
int observer_pause(struct observer *observer, uint64_t pause_ms);
/* Lifts the pause at every reachable master, as long as the lock is held. */
void observer_unpause(struct observer *observer);

#endif
