/* Ordered key-value storage under the state machines: one interface for RocksDB, the write-back
 * cache and an in-memory engine.
 *
 * Keys are compared as unsigned bytes. A batch is atomic. Nothing here is durable by itself: an
 * engine keeps a *persisted prefix* of the batches written to it (RocksDB: what was flushed from
 * the memtables, its own WAL being off), and after a crash exactly such a prefix is left. The node
 * replays its own log above the applied index that it stores in each batch. All calls come from the
 * owner's thread; RocksDB may be written and flushed by one other thread instead, as
 * store/cache/write_cache.h does, and others read through engine_reader_new. Returns: Q_OK,
 * Q_ENOTFOUND, Q_EIO, Q_ECORRUPT, Q_ENOSPC.
 */
#ifndef Q_STORE_ENGINE_H
#define Q_STORE_ENGINE_H

#include "base/bytes.h"

struct engine;
struct engine_iterator;
struct engine_snapshot;
struct ingester;

enum engine_operation_kind {
    ENGINE_PUT,
    ENGINE_DELETE,
    ENGINE_DELETE_RANGE /* Deletes [key, value): `value` is the end key. May be empty. */
};

struct engine_operation {
    enum engine_operation_kind kind;
    struct bytes key;
    struct bytes value;
};

/* A value pinned in the engine; release it with engine_value_release. */
struct engine_value {
    struct bytes bytes;
    void *pin;
};

/* The key at which a read stopped because it must not wait for the disk. Keys are borrowed. */
struct engine_miss {
    struct bytes key;
    bool is_scan;
    struct bytes to; /* End of the scan; empty = no end. */
};

struct engine_ops {
    int (*get)(struct engine *engine, struct bytes key, struct engine_value *out_value);
    void (*value_release)(struct engine_value *value);
    int (*write)(struct engine *engine, const struct engine_operation *operations, size_t count);
    /* Reads the value in the persisted prefix, which is what would remain after a crash now.
     * Returns Q_EIO if a background flush has failed. */
    int (*get_persisted)(struct engine *engine, struct bytes key, struct engine_value *out_value);
    /* Starts making everything written so far persistent, and with `wait` blocks until it is.
     * Without `wait` it may return Q_EBUSY: too many flushes are in progress; try again later. */
    int (*flush)(struct engine *engine, bool wait);
    struct engine_snapshot *(*snapshot_new)(struct engine *engine);
    void (*snapshot_free)(struct engine *engine, struct engine_snapshot *snapshot);
    /* As `get`, in a snapshot. The value may outlive the snapshot. */
    int (*get_at)(struct engine *engine,
                  struct engine_snapshot *snapshot,
                  struct bytes key,
                  struct engine_value *out_value);
    /* Iterates over [from, to) in order; an empty `to` means no end. With `snapshot` NULL it sees
     * the state at its creation. The bounds are copied. */
    struct engine_iterator *(*iterator_new)(struct engine *engine,
                                            struct engine_snapshot *snapshot,
                                            struct bytes from,
                                            struct bytes to);
    /* False at the end or on error. The first call moves to the first key. */
    bool (*iterator_next)(struct engine_iterator *iterator);
    /* Key and value are borrowed until the next iterator_next or iterator_free. */
    struct bytes (*iterator_key)(const struct engine_iterator *iterator);
    struct bytes (*iterator_value)(const struct engine_iterator *iterator);
    int (*iterator_error)(const struct engine_iterator *iterator); /* Q_OK or why it ended. */
    /* Counts the deleted rows that the iterator has stepped over since the last call. May be
     * NULL. */
    uint64_t (*iterator_take_skipped)(struct engine_iterator *iterator);
    void (*iterator_free)(struct engine_iterator *iterator);
    /* Describes the last failure, with its file if known; "" if there was none. Borrowed until the
     * next call. */
    const char *(*error_text)(const struct engine *engine);
    /* All values, iterators and snapshots must be released first. May make everything
     * persistent. */
    void (*close)(struct engine *engine);
    /* May be NULL: use engine_prefetch. */
    void (*prefetch)(struct engine *engine, const struct bytes *keys, size_t count);
    /* May be NULL: use engine_may_have. */
    bool (*may_have)(struct engine *engine, struct bytes key);
    /* May be NULL: use engine_reader_new. */
    struct engine *(*reader_new)(struct engine *engine);
    /* As iterator_new, but the iterator ends early, without an error, once it has stepped over
     * about `skips_max` deleted rows. May be NULL: use engine_iterator_new_limited. */
    struct engine_iterator *(*iterator_new_limited)(struct engine *engine,
                                                    struct engine_snapshot *snapshot,
                                                    struct bytes from,
                                                    struct bytes to,
                                                    uint64_t skips_max);
    /* For an iterator that has ended: the key from which another one can continue, or empty if it
     * has not ended early. Borrowed until iterator_free. May be NULL: use engine_iterator_rest. */
    struct bytes (*iterator_rest)(const struct engine_iterator *iterator);
    /* May be NULL: use engine_snapshot_lend. */
    void (*snapshot_lend)(struct engine_snapshot *snapshot, bool is_lent);
    /* May be NULL: use engine_is_full_of_snapshots. */
    bool (*is_full_of_snapshots)(struct engine *engine);
};

/* The first member of every engine's own struct. */
struct engine {
    const struct engine_ops *ops;
    /* Set and owned by the engine's owner; may be NULL for one in memory. */
    struct ingester *ingester;
    /* Borrowed; set only in a trial run on partial data (db/machine/trial.h). */
    struct trial *trial;
};

#define ROCKS_CACHE_SIZE_DEFAULT ((size_t)64 * 1024 * 1024)

/* RocksDB in `directory` (absolute). On failure `error` says what and where. */
int rocks_open(const char *directory, struct engine **out_engine, char *error, size_t error_size);
/* Like rocks_open, but read-only: writes and flushes fail, and no file in the directory changes. */
int rocks_open_to_read(const char *directory,
                       struct engine **out_engine,
                       char *error,
                       size_t error_size);

/* In memory, for the simulator and tests. Keeps an undo journal since the last flush. */
struct engine *memory_engine_new(void);
/* Simulates a power failure by rolling back to a persisted prefix. The first `keep` batches since
 * the last flush survive (0 = none; clamped), as if the engine had flushed by itself just after
 * them. */
void memory_engine_crash(struct engine *engine, size_t keep);
/* Returns a new engine that starts with this engine's current contents, all persisted. The two
 * share memory, so this takes constant time, but neither sees the other's later writes. The caller
 * closes both. */
struct engine *memory_engine_branch(const struct engine *engine);
/* Batches written since the last flush. */
size_t memory_engine_unflushed(const struct engine *engine);

static inline int engine_get(struct engine *engine,
                             struct bytes key,
                             struct engine_value *out_value)
{
    return engine->ops->get(engine, key, out_value);
}

/* Snapshot NULL = the newest state. */
static inline int engine_get_at(struct engine *engine,
                                struct engine_snapshot *snapshot,
                                struct bytes key,
                                struct engine_value *out_value)
{
    return snapshot != NULL ? engine->ops->get_at(engine, snapshot, key, out_value)
                            : engine_get(engine, key, out_value);
}

/* A `skips_max` of 0 means no limit. */
static inline struct engine_iterator *engine_iterator_new_limited(struct engine *engine,
                                                                  struct engine_snapshot *snapshot,
                                                                  struct bytes from,
                                                                  struct bytes to,
                                                                  uint64_t skips_max)
{
    return skips_max > 0 && engine->ops->iterator_new_limited != NULL
               ? engine->ops->iterator_new_limited(engine, snapshot, from, to, skips_max)
               : engine->ops->iterator_new(engine, snapshot, from, to);
}

static inline struct bytes engine_iterator_rest(const struct engine_ops *ops,
                                                const struct engine_iterator *iterator)
{
    return ops->iterator_rest != NULL ? ops->iterator_rest(iterator) : (struct bytes){0};
}

#define ENGINE_PREFETCH_MAX 32

/* Hints that these keys, at most ENGINE_PREFETCH_MAX, are about to be read, so that their CPU cache
 * misses overlap. Does no I/O and changes nothing. */
static inline void engine_prefetch(struct engine *engine, const struct bytes *keys, size_t count)
{
    if (engine->ops->prefetch != NULL) {
        engine->ops->prefetch(engine, keys, count);
    }
}

/* False only if a get would not find the key. Much cheaper than a get, and does no I/O. */
static inline bool engine_may_have(struct engine *engine, struct bytes key)
{
    return engine->ops->may_have == NULL || engine->ops->may_have(engine, key);
}

/* Returns a handle for reading the engine from another thread. The handle takes one snapshot at a
 * time, which that thread may read with `get_at` and iterators while it is lent. Only one thread
 * uses the handle at a time, and the engine owner's thread takes and frees the snapshots. Values do
 * not outlive their snapshot. An engine without threads is its own reader. */
static inline struct engine *engine_reader_new(struct engine *engine)
{
    return engine->ops->reader_new != NULL ? engine->ops->reader_new(engine) : engine;
}

/* The owner's thread calls this before another thread reads a reader's snapshot, and after that
 * thread has stopped. Only a snapshot that is not lent can give memory back. */
static inline void engine_snapshot_lend(const struct engine *reader,
                                        struct engine_snapshot *snapshot,
                                        bool is_lent)
{
    if (reader->ops->snapshot_lend != NULL) {
        reader->ops->snapshot_lend(snapshot, is_lent);
    }
}

/* Whether open snapshots keep so much in memory that work which can wait should take no more. */
static inline bool engine_is_full_of_snapshots(struct engine *engine)
{
    return engine->ops->is_full_of_snapshots != NULL && engine->ops->is_full_of_snapshots(engine);
}

static inline void engine_reader_free(const struct engine *engine, struct engine *reader)
{
    if (reader != NULL && reader != engine) {
        reader->ops->close(reader);
    }
}

static inline void engine_value_release(struct engine *engine, struct engine_value *value)
{
    engine->ops->value_release(value);
}

#endif
