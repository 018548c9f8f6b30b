/* Snapshots and iterators of the write-back cache. They merge its unflushed layers, as of the
 * snapshot, with the engine below. A layer that is being flushed may already be in that engine;
 * seeing it twice changes nothing.
 *
 * When a layer has been flushed, a snapshot releases it and reads a new snapshot of the engine
 * below instead, if that has exactly the same versions. It has unless the layer was written after
 * the snapshot, so a snapshot keeps one flushed layer in memory at most. Only one that was taken
 * during an ingestion keeps all its layers, up to WRITE_CACHE_LAYERS_MAX. None forces a flush.
 */
#ifndef Q_STORE_CACHE_WRITE_CACHE_VIEW_H
#define Q_STORE_CACHE_WRITE_CACHE_VIEW_H

#include "base/list.h"
#include "store/cache/gaps.h"
#include "store/cache/memtable.h"

#include <pthread.h>

#define WRITE_CACHE_LAYERS_MAX 4

/* Guards the active layer while other threads have snapshots of it
 * (store/cache/write_cache_reader.h). Those threads hold the lock for one search in memory, and
 * never during I/O. */
struct layer_lock {
    pthread_mutex_t mutex;
    /* Open snapshots of other threads. Only the cache's own thread uses this count. */
    size_t snapshot_count;
};

/* The cache's owner calls these around each change of the active layer. */
static inline void layer_lock_enter(struct layer_lock *lock)
{
    if (lock->snapshot_count > 0) {
        (void)pthread_mutex_lock(&lock->mutex); /* A default mutex reports no errors. */
    }
}

static inline void layer_lock_leave(struct layer_lock *lock)
{
    if (lock->snapshot_count > 0) {
        (void)pthread_mutex_unlock(&lock->mutex);
    }
}

/* State shared by the scans of one cache, or of one of its readers. Gaps are key ranges with only
 * deleted rows (store/cache/gaps.h). */
struct write_cache_scans {
    struct gaps gaps; /* Gaps in the cache's newest state. */
    /* Gaps in the engine below alone, ignoring the layers. They are needed besides `gaps`, because
     * the iterator of that engine steps over deleted rows until it finds a live row of its own,
     * even if a layer has a live row before that. */
    struct gaps gaps_below;
    bool ignores_gaps;      /* The engine below is being written directly. */
    pthread_mutex_t *mutex; /* Borrowed from the layer_lock; NULL for the owner's scans. */
    uint64_t seeks;
    uint64_t rows;    /* Live rows of scans, and gets that bypassed the hash table. */
    uint64_t skipped; /* Deleted rows, in the layers and below. */
};

/* Updates the gaps after the layer has been flushed to the engine below. */
void write_cache_scans_note_flush(struct write_cache_scans *scans, const struct memtable *layer);

/* The parts of the write-back cache that snapshots and readers borrow. */
struct write_cache_parts {
    struct engine *below;
    struct write_cache_scans *scans;
    struct layer_lock *lock;
    struct memtable *const *layers; /* Newest first. */
    const size_t *sealed_count;
    struct list *snapshots;
};

/* The caller frees the result with write_cache_snapshot_free. */
struct engine_snapshot *write_cache_snapshot_new(struct write_cache_parts cache);
void write_cache_snapshot_free(struct engine_snapshot *snapshot);
/* The last epoch (store/cache/memtable.h) that the snapshot sees. */
uint64_t write_cache_snapshot_epoch(const struct engine_snapshot *snapshot);
/* Implements `snapshot_lend` of store/engine.h. */
void write_cache_snapshot_lend(struct engine_snapshot *snapshot, bool is_lent);
/* Lets the listed snapshots release the layer, which has just been flushed. Call it before the
 * engine below changes again. */
void write_cache_snapshots_note_flush(struct list *snapshots, const struct memtable *layer);
/* Like the engine's `get`, but bypasses the hash table. If the value's `pin` is set, the caller
 * must release it to the engine below. Otherwise the value is borrowed until the snapshot releases
 * a layer. */
int write_cache_snapshot_get(const struct engine_snapshot *snapshot,
                             struct bytes key,
                             struct engine_value *out_value);

/* The iterator keeps the snapshot alive. This and the following functions implement
 * store/engine.h. */
struct engine_iterator *write_cache_iterator_new(struct engine_snapshot *snapshot,
                                                 struct bytes from,
                                                 struct bytes to,
                                                 uint64_t skips_max);
bool write_cache_iterator_next(struct engine_iterator *iterator);
struct bytes write_cache_iterator_key(const struct engine_iterator *iterator);
struct bytes write_cache_iterator_value(const struct engine_iterator *iterator);
int write_cache_iterator_error(const struct engine_iterator *iterator);
struct bytes write_cache_iterator_rest(const struct engine_iterator *iterator);
void write_cache_iterator_free(struct engine_iterator *iterator);

#endif
