#include "cli/follow/observer.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"

#include <poll.h>
#include <stdio.h>

#define POLL_MS 5

struct observer *observer_new(const struct cluster_client *client,
                              const char *keyspace,
                              const struct import_redis_options *source)
{
    struct observer *observer = heap_alloc(sizeof *observer);
    target_init(&observer->target, client, keyspace);
    observer->masters.options = source;
    observer->lock.target = &observer->target;
    return observer;
}

void observer_free(struct observer *observer)
{
    import_lock_release(&observer->lock);
    masters_close(&observer->masters);
    buf_deinit(&observer->checkpoint.stored);
    target_deinit(&observer->target);
    heap_free(observer);
}

int observer_lock(struct observer *observer)
{
    struct checkpoint *checkpoint = &observer->checkpoint;
    for (;;) {
        int result = checkpoint_load(checkpoint, &observer->target);
        if (result != Q_OK || checkpoint->phase == PHASE_NONE ||
            checkpoint->phase == PHASE_LOADING) {
            return result;
        }
        result = import_lock_try(&observer->lock);
        if (result != Q_EAGAIN) {
            return result == Q_OK ? checkpoint_load(checkpoint, &observer->target) : result;
        }
        (void)poll(NULL, 0, IMPORT_LOCK_POLL_MS);
    }
}

static int load_following(struct observer *observer)
{
    const int result = checkpoint_load(&observer->checkpoint, &observer->target);
    const enum phase phase = observer->checkpoint.phase;
    if (result != Q_OK || phase == PHASE_FOLLOWING) {
        return result == Q_OK ? import_lock_keep(&observer->lock) : result;
    }
    return target_fail(&observer->target, Q_ENOTFOUND,
                       phase == PHASE_LOADING
                           ? "keyspace %s has no complete snapshot yet: wait until --follow says "
                             "that it is following"
                           : "no import is following into keyspace %s",
                       observer->target.first.label);
}

/* Returns the bytes that the importer has yet to apply, or -1 if its replication ids or slots
 * differ from the masters'. */
static int64_t lag_of(const struct observer *observer)
{
    const struct checkpoint *checkpoint = &observer->checkpoint;
    const struct masters *masters = &observer->masters;
    int64_t lag = 0;
    if (masters->slots_digest != checkpoint->slots_digest ||
        masters->count != checkpoint->position_count) {
        return -1;
    }
    for (size_t i = 0; i < masters->count; i++) {
        const struct position *position = &checkpoint->positions[i];
        const struct master *master = &masters->items[i];
        if (strcmp(position->id, master->id) != 0) {
            return -1;
        }
        lag += master->offset > position->offset ? (int64_t)(master->offset - position->offset) : 0;
    }
    return lag;
}

int observer_catch_up(struct observer *observer, uint64_t until_ms)
{
    struct target *target = &observer->target;
    struct masters *masters = &observer->masters;
    int result = load_following(observer);
    if (result == Q_OK &&
        (masters->count > 0
             ? masters_refresh(masters)
             : masters_find(masters, observer->checkpoint.positions[0].id)) != Q_OK) {
        return target_fail(target, Q_EUNAVAILABLE, "%s", masters->error);
    }
    uint64_t beat_at_ms = clock_monotonic_ms();
    while (result == Q_OK && lag_of(observer) != 0) {
        const uint64_t beat = observer->checkpoint.beat;
        const uint64_t now_ms = clock_monotonic_ms();
        /* An importer saves nothing while it waits for a slow transaction. */
        if (now_ms >= beat_at_ms + CHECKPOINT_DEAD_MS && !masters->items[0].has_importer) {
            return target_fail(target, Q_EUNAVAILABLE, "no importer is running: repeat --follow");
        }
        if (now_ms >= until_ms) {
            return lag_of(observer) < 0
                       ? target_fail(target, Q_EUNAVAILABLE, "the importer does not follow %s",
                                     masters->items[0].address)
                       : target_fail(target, Q_EUNAVAILABLE, "the importer %s %lld bytes behind",
                                     now_ms >= beat_at_ms + CHECKPOINT_DEAD_MS
                                         ? "has stalled or died, and is"
                                         : "is",
                                     (long long)lag_of(observer));
        }
        (void)poll(NULL, 0, POLL_MS);
        result = load_following(observer);
        beat_at_ms = observer->checkpoint.beat != beat ? now_ms : beat_at_ms;
    }
    return result;
}

int observer_pause(struct observer *observer, uint64_t pause_ms)
{
    struct masters *masters = &observer->masters;
    char line[48];
    (void)snprintf(line, sizeof line, "CLIENT PAUSE %llu WRITE", (unsigned long long)pause_ms);
    for (size_t i = 0; i < masters->count; i++) {
        const int result = masters_ask(masters, &masters->items[i], line);
        if (result != Q_OK) {
            return target_fail(&observer->target, result, "%s", masters->error);
        }
    }
    return Q_OK;
}

void observer_unpause(struct observer *observer)
{
    struct masters *masters = &observer->masters;
    for (size_t i = 0; i < masters->count && import_lock_check(&observer->lock) == Q_OK; i++) {
        /* On failure, the pause expires. */
        (void)masters_ask(masters, &masters->items[i], "CLIENT UNPAUSE");
    }
}
