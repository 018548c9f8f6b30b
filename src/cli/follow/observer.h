/* A following import as another process sees it: for the cut-over and for comparisons. */
#ifndef Q_CLI_FOLLOW_OBSERVER_H
#define Q_CLI_FOLLOW_OBSERVER_H

#include "cli/follow/lock.h"

/* Functions return Q_OK, or an error with target.error. */
struct observer {
    struct target target;
    struct checkpoint checkpoint; /* As it was read last. */
    struct masters masters;
    struct import_lock lock;
};

/* Connects to nothing yet. The arguments are borrowed; the caller owns the result. */
struct observer *observer_new(const struct cluster_client *client,
                              const char *keyspace,
                              const struct import_redis_options *source);
/* Also releases the lock. */
void observer_free(struct observer *observer);

/* Takes the lock and reads the head. Without a usable copy there is nothing to protect, and it
 * returns Q_OK without the lock. Q_EBUSY: another process is using the lock. */
int observer_lock(struct observer *observer);
/* Waits until the target has all that the source has executed by now. It fails at `until_ms` of the
 * monotonic clock, and earlier if no importer is alive. */
int observer_catch_up(struct observer *observer, uint64_t until_ms);
/* CLIENT PAUSE of writes at each master that observer_catch_up has found. Q_EINVAL: one refuses. */
int observer_pause(struct observer *observer, uint64_t pause_ms);
/* Lifts the pause wherever it can, as long as the lock is held. */
void observer_unpause(struct observer *observer);

#endif
