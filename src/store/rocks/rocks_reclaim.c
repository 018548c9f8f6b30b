#include "store/rocks/rocks_reclaim.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/thread.h"
#include "store/rocks/dead_bytes.h"
#include "store/rocks/full_compaction_backoff.h"
#include "store/rocks/rocks_layout.h"
#include "store/rocks/rocks_manifest.h"
#include "store/rocks/rocks_merge.h"
#include "store/rocks/rocks_options.h"

#include <pthread.h>
#include <stdio.h>

#define FILE_NAME "/GARBAGE"

/* To estimate the garbage that a flush creates, the old values of a sample of its keys are looked
 * up: at most this many for its deletions, and as many for its small values. */
#define SAMPLES_MAX 256
/* A value below this size may stand for a deletion, as a leaderless tombstone does. */
#define SMALL_VALUE_SIZE 256

/* A range is worth compacting if its garbage is at least SIZE_MIN bytes and 1/PART of the range.
 * EAGER applies with reclaim_order.is_eager, SMALL with stays_small, and BUSY otherwise. */
#define BUSY_SIZE_MIN  ((uint64_t)64 * 1024 * 1024)
#define BUSY_PART      2
#define EAGER_SIZE_MIN ((uint64_t)64 * 1024)
#define EAGER_PART     50
#define SMALL_SIZE_MIN ((uint64_t)1024 * 1024)
#define SMALL_PART     5
/* A deletion is large if it frees at least BUSY_SIZE_MIN bytes and 1/LARGE_PART of the database.
 * Its garbage is then compacted at once, and at full speed. */
#define LARGE_PART 8
/* Interval between checks of garbage that is not worth compacting. */
#define LOOK_MS 1000
/* Disk space to leave for the files that RocksDB writes besides table files. */
#define FREE_MIN ((uint64_t)1024 * 1024)

#define LAST_PREFIX (((uint64_t)1 << 8 * DEAD_PREFIX_SIZE) - 1)

/* The size of RocksDB's base level under LEVEL0_DEFERRED (rocks_space.h). It is so large that level
 * 0 is compacted straight into the last level. */
#define DEFERRED_BASE_LEVEL_SIZE ((uint64_t)1 << 40)

struct reclaimer {
    rocksdb_t *db;               /* Borrowed. */
    struct rocks_loader *loader; /* Borrowed. */
    struct rocks_pace *pace;     /* Borrowed. */
    pthread_mutex_t configuring; /* Guards `is_paused` and the setting of RocksDB's options. */
    pthread_mutex_t lock;        /* Guards `garbage` and its file. */
    pthread_mutex_t compacting;  /* Held while a range is chosen and compacted. */
    struct dead_bytes garbage;
    struct dead_bytes sampled; /* Used only by the flusher's thread. */
    struct dead_bytes emptied; /* Flusher only: key prefixes that its batch deletes whole. */
    uint64_t sampled_size;     /* Flusher only: the database's size before its batch. */
    /* The part of `garbage` that a snapshot may have kept through a compaction. It is compacted
     * once more, when no snapshot is older than `pinned_sequence`. `compacting` guards this and the
     * next two fields. */
    struct dead_bytes pinned;
    uint64_t pinned_sequence;
    uint64_t unpinned_size; /* Bytes that are due for that second compaction. */
    /* A compaction of all keys has removed the garbage of all writes up to this sequence number.
     * Guarded by `compacting`. */
    uint64_t clean_sequence;

    pthread_t thread;
    struct full_compaction_backoff pause; /* Belongs to the thread while it runs. */
    bool has_shortage_ended;    /* Space was sufficient at some time since the thread last began. */
    struct reclaim_order order; /* The order that the thread carries out. */
    uint64_t next_at_ms;
    atomic_uint_fast64_t reclaims;
    atomic_uint_fast64_t merges;
    atomic_uint_fast64_t large_deletions;
    atomic_uint_fast64_t reclaimed_deletions; /* `large_deletions` when none was left to compact. */
    atomic_uint_fast64_t judged_garbage; /* Garbage at the last check that compacted nothing. */
    uint64_t counted_garbage; /* Garbage and free space when the live rows last did not fit. */
    uint64_t counted_free;
    atomic_bool is_reclaiming;
    atomic_bool is_done;
    atomic_bool is_closing;
    atomic_bool is_ingesting;
    atomic_bool is_merge_cancelled;
    atomic_bool has_new_file; /* A flush has ended since the thread last began. */
    /* `configuring` guards writes. Deletions of files are disabled until the options are set again,
     * which is tried from `retry_at_ms` on. */
    atomic_bool is_manifest_at_risk;
    atomic_uint_fast64_t retry_at_ms;
    /* A deferral has ended on a full disk, and RocksDB's options are still those of the deferral.
     */
    atomic_bool has_stale_options;
    bool has_thread;
    bool is_paused;  /* RocksDB's automatic compactions are disabled, for lack of space. */
    char *directory; /* Owned. */
    char path[];     /* The file that stores `garbage`. */
};

uint64_t reclaimer_size_of(const struct reclaimer *reclaimer, struct bytes from, struct bytes to)
{
    const char *start = (const char *)from.data;
    const char *limit = (const char *)to.data;
    uint64_t size = 0;
    char *error = NULL;
    rocksdb_approximate_sizes(reclaimer->db, 1, &start, &from.size, &limit, &to.size, &size,
                              &error);
    rocksdb_free(error); /* Reads will report the error. */
    return size;
}

static uint64_t stored_in(const struct reclaimer *reclaimer, const struct dead_range *range)
{
    const struct dead_bounds bounds = dead_bytes_bounds_of(range);
    return reclaimer_size_of(reclaimer, bytes_of(bounds.from, sizeof bounds.from),
                             bytes_of(bounds.to, sizeof bounds.to));
}

/* ---- estimating ---- */

static bool is_candidate(const struct engine_operation *operation, enum engine_operation_kind kind)
{
    return operation->kind == kind && operation->value.size < SMALL_VALUE_SIZE;
}

static uint64_t freed_by(const struct reclaimer *reclaimer,
                         const rocksdb_readoptions_t *read,
                         const struct engine_operation *operation)
{
    char *error = NULL;
    rocksdb_pinnableslice_t *old = rocksdb_get_pinned(
        reclaimer->db, read, (const char *)operation->key.data, operation->key.size, &error);
    rocksdb_free(error);
    size_t size = 0;
    if (old != NULL) {
        (void)rocksdb_pinnableslice_value(old, &size);
    }
    const size_t key_count = old != NULL ? 2 : 1; /* The tombstone is garbage itself. */
    rocksdb_pinnableslice_destroy(old);
    if (operation->kind == ENGINE_DELETE) {
        return size + key_count * operation->key.size;
    }
    return size >= (size_t)2 * SMALL_VALUE_SIZE ? size - operation->value.size : 0;
}

static void sample_rows(struct reclaimer *reclaimer,
                        const struct engine_operation *operations,
                        size_t count,
                        enum engine_operation_kind kind)
{
    size_t candidates = 0;
    for (size_t i = 0; i < count; i++) {
        candidates += is_candidate(&operations[i], kind);
    }
    const size_t stride = candidates / SAMPLES_MAX + 1;
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(read, 0);
    for (size_t i = 0, seen = 0; i < count; i++) {
        if (!is_candidate(&operations[i], kind) || seen++ % stride != stride / 2) {
            continue;
        }
        const uint64_t size = freed_by(reclaimer, read, &operations[i]) * stride;
        const uint64_t prefix = dead_bytes_prefix_of(operations[i].key);
        if (size > 0) {
            dead_bytes_add(&reclaimer->sampled, (struct dead_range){prefix, prefix, size});
        }
    }
    rocksdb_readoptions_destroy(read);
}

static void sample_range(struct reclaimer *reclaimer, struct bytes from, struct bytes to)
{
    const struct dead_range range = {dead_bytes_prefix_of(from), dead_bytes_prefix_of(to),
                                     reclaimer_size_of(reclaimer, from, to)};
    if (range.size == 0) {
        return;
    }
    if (from.size <= DEAD_PREFIX_SIZE && to.size <= DEAD_PREFIX_SIZE && range.first < range.last) {
        dead_bytes_add(&reclaimer->emptied,
                       (struct dead_range){range.first, range.last - 1, range.size});
    } else {
        dead_bytes_add(&reclaimer->sampled, range);
    }
}

void reclaimer_sample(struct reclaimer *reclaimer,
                      const struct engine_operation *operations,
                      size_t count)
{
    dead_bytes_deinit(&reclaimer->sampled);
    dead_bytes_deinit(&reclaimer->emptied);
    reclaimer->sampled_size = rocks_number(reclaimer->db, ROCKS_LIVE_SIZE);
    for (size_t i = 0; i < count && operations[i].kind == ENGINE_DELETE_RANGE; i++) {
        sample_range(reclaimer, operations[i].key, operations[i].value);
    }
    sample_rows(reclaimer, operations, count, ENGINE_DELETE);
    sample_rows(reclaimer, operations, count, ENGINE_PUT);
}

static bool is_large_deletion(uint64_t size, uint64_t database_size)
{
    return size >= max_u64(BUSY_SIZE_MIN, database_size / LARGE_PART);
}

/* Accounts for key prefixes that a flush has deleted whole. All that is still stored under them is
 * garbage, and replaces the earlier estimate. Files that the flush has already dropped do not
 * count. */
static void count_emptied(struct reclaimer *reclaimer, struct dead_range range)
{
    struct dead_range left = range;
    left.size = min_u64(range.size, stored_in(reclaimer, &range));
    Q_CHECK(pthread_mutex_lock(&reclaimer->lock) == 0);
    (void)dead_bytes_remove(&reclaimer->garbage, range); /* The old sum is not needed. */
    if (left.size > 0) {
        dead_bytes_add(&reclaimer->garbage, left);
    }
    Q_CHECK(pthread_mutex_unlock(&reclaimer->lock) == 0);
}

void reclaimer_loaded(struct reclaimer *reclaimer)
{
    atomic_store(&reclaimer->has_new_file, true);
    if (reclaimer->sampled.count + reclaimer->emptied.count == 0) {
        return;
    }
    for (size_t i = 0; i < reclaimer->emptied.count; i++) {
        count_emptied(reclaimer, reclaimer->emptied.ranges[i]);
    }
    Q_CHECK(pthread_mutex_lock(&reclaimer->lock) == 0);
    for (size_t i = 0; i < reclaimer->sampled.count; i++) {
        dead_bytes_add(&reclaimer->garbage, reclaimer->sampled.ranges[i]);
    }
    dead_bytes_save(&reclaimer->garbage, reclaimer->path);
    Q_CHECK(pthread_mutex_unlock(&reclaimer->lock) == 0);
    const uint64_t emptied = dead_bytes_size(&reclaimer->emptied);
    if (is_large_deletion(emptied + dead_bytes_size(&reclaimer->sampled),
                          reclaimer->sampled_size)) {
        atomic_fetch_add(&reclaimer->large_deletions, 1);
    }
    if (is_large_deletion(emptied, reclaimer->sampled_size)) {
        atomic_store(&reclaimer->is_merge_cancelled, true); /* A merge would copy deleted rows. */
    }
}

/* ---- planning ---- */

/* The caller holds `configuring`. Deletions are disabled beforehand, because any thread may search
 * for obsolete files. Most failures leave CURRENT right, and must not keep a full disk from being
 * freed. */
static void configure(struct reclaimer *reclaimer, const struct rocks_option *options, size_t count)
{
    if (!atomic_load(&reclaimer->is_manifest_at_risk)) {
        rocks_disable_deletions(reclaimer->db);
    }
    const bool is_safe = rocks_set_options(reclaimer->db, options, count) ||
                         rocks_manifest_is_current(reclaimer->directory);
    atomic_store(&reclaimer->retry_at_ms, clock_monotonic_ms() + LOOK_MS);
    atomic_store(&reclaimer->is_manifest_at_risk, !is_safe);
    if (is_safe) {
        rocks_enable_deletions(reclaimer->db);
    }
}

/* Sets RocksDB's options from the loader's plan for level 0, which writes and syncs a file. The
 * caller holds `configuring`. */
static void set_options(struct reclaimer *reclaimer)
{
    const struct level0_plan plan = rocks_loader_plan(reclaimer->loader);
    const bool is_deferred = plan.policy == LEVEL0_DEFERRED;
    const struct rocks_option options[] = {
        {"disable_auto_compactions", is_deferred || reclaimer->is_paused},
        {"level0_file_num_compaction_trigger", is_deferred ? 1 : plan.trigger.files},
        {"max_bytes_for_level_base",
         is_deferred ? DEFERRED_BASE_LEVEL_SIZE : ROCKS_BASE_LEVEL_SIZE},
    };
    configure(reclaimer, options, sizeof options / sizeof *options);
    atomic_store(&reclaimer->has_stale_options, false);
}

/* Switches to `plan`. The caller holds `compacting`. */
static void follow_plan(struct reclaimer *reclaimer, struct level0_plan plan)
{
    const enum level0_policy old_policy = rocks_loader_plan(reclaimer->loader).policy;
    rocks_loader_set_plan(reclaimer->loader, reclaimer->db, plan);
    if (plan.policy != old_policy || atomic_load(&reclaimer->has_stale_options)) {
        Q_CHECK(pthread_mutex_lock(&reclaimer->configuring) == 0);
        set_options(reclaimer);
        Q_CHECK(pthread_mutex_unlock(&reclaimer->configuring) == 0);
    }
}

/* Leaves LEVEL0_DEFERRED. Under that policy, compacting any range would rewrite the whole database.
 * The caller holds `compacting`. */
static void end_deferral(struct reclaimer *reclaimer)
{
    if (rocks_loader_plan(reclaimer->loader).policy == LEVEL0_DEFERRED ||
        atomic_load(&reclaimer->has_stale_options)) {
        follow_plan(reclaimer, rocks_level0_default_plan(LEVEL0_PROMPT));
    }
}

/* As end_deferral, for a disk that is too full to write RocksDB's options. Those of the deferral
 * start no compaction, so they can stay until there is space. */
static void end_deferral_on_full_disk(struct reclaimer *reclaimer)
{
    if (pthread_mutex_trylock(&reclaimer->compacting) != 0) {
        return;
    }
    if (rocks_loader_plan(reclaimer->loader).policy == LEVEL0_DEFERRED) {
        atomic_store(&reclaimer->has_stale_options, true);
        rocks_loader_set_plan(reclaimer->loader, reclaimer->db,
                              rocks_level0_default_plan(LEVEL0_PROMPT));
    }
    Q_CHECK(pthread_mutex_unlock(&reclaimer->compacting) == 0);
}

static struct level0_plan choose_plan(struct reclaimer *reclaimer, struct rocks_layout layout)
{
    const struct level0_history history = rocks_loader_history(reclaimer->loader);
    struct reclaim_order order = reclaimer->order;
    order.may_defer &= !atomic_load(&reclaimer->is_ingesting);
    return rocks_level0_plan(&history, layout, order);
}

/* ---- compacting ---- */

static uint64_t part_of(struct reclaim_order order)
{
    return order.is_eager ? EAGER_PART : order.stays_small ? SMALL_PART : BUSY_PART;
}

static bool is_worth_it(const struct reclaimer *reclaimer, const struct dead_range *range)
{
    return range->size >= stored_in(reclaimer, range) / part_of(reclaimer->order);
}

/* Returns the first range from index `*from` on that is worth compacting, joined with the following
 * ranges while the whole is still worth it. Files span many ranges, and would otherwise be
 * rewritten for each. Its size is 0 if there is none. */
static struct dead_range choose_range(const struct reclaimer *reclaimer,
                                      const struct dead_bytes *garbage,
                                      size_t *from)
{
    struct dead_range chosen = {0};
    for (; *from < garbage->count; ++*from) {
        const struct dead_range *next = &garbage->ranges[*from];
        const struct dead_range joined = {chosen.size > 0 ? chosen.first : next->first, next->last,
                                          chosen.size + next->size};
        if (is_worth_it(reclaimer, &joined)) {
            chosen = joined;
        } else if (chosen.size > 0) {
            break;
        }
    }
    return chosen;
}

/* Whether a compaction fits on the disk. Before it frees anything, it writes at most the live
 * data. */
static bool compaction_fits(const struct reclaimer *reclaimer, uint64_t garbage)
{
    if (reclaimer->order.free >= reclaimer->order.need ||
        reclaimer->order.free >= rocks_layout_of(reclaimer->db).compaction_max + FREE_MIN) {
        return true;
    }
    const double raw = (double)rocks_raw_size(reclaimer->db);
    const double alive = raw > (double)garbage ? 1 - (double)garbage / raw : 0;
    const double size = (double)rocks_number(reclaimer->db, ROCKS_LIVE_SIZE);
    const double margin = 0.1; /* For the error of the estimate. */
    return size * (alive + margin) + (double)FREE_MIN < (double)reclaimer->order.free;
}

/* Updates `garbage` after a compaction of `range` that has freed at most `freed_max` uncompressed
 * bytes. The rest was kept for a snapshot, and RocksDB will not compact it again by itself. So it
 * stays in `garbage` and is added to `pinned`. Returns its size. */
static uint64_t account_freed_garbage(struct reclaimer *reclaimer,
                                      struct dead_range range,
                                      uint64_t freed_max)
{
    Q_CHECK(pthread_mutex_lock(&reclaimer->lock) == 0);
    const struct dead_range gone = {
        range.first, range.last, min_u64(range.size, max_u64(freed_max, reclaimer->unpinned_size))};
    const uint64_t size = min_u64(range.size, dead_bytes_remove(&reclaimer->garbage, gone));
    range.size = minus_u64(size, gone.size);
    reclaimer->unpinned_size = minus_u64(reclaimer->unpinned_size, size);
    if (range.size > 0) {
        dead_bytes_add(&reclaimer->pinned, range);
    }
    dead_bytes_save(&reclaimer->garbage, reclaimer->path);
    Q_CHECK(pthread_mutex_unlock(&reclaimer->lock) == 0);
    return range.size;
}

/* Compacts the range. With `limits`, the compaction may be abandoned (rocks_merge.h). Returns false
 * if it was cut short. */
static bool compact_range(struct reclaimer *reclaimer,
                          struct dead_range range,
                          const struct merge_limits *limits)
{
    const uint64_t sequence = rocksdb_get_latest_sequence_number(reclaimer->db);
    const uint64_t freeable = rocks_freeable_sequence(reclaimer->db);
    const bool is_pinned = freeable < sequence;
    /* Whether this compaction covers every row. It does not if another one is running: RocksDB
     * skips the output of that one, which may keep garbage for older snapshots. */
    const bool is_complete =
        range.first == 0 && range.last == LAST_PREFIX && !rocks_is_compacting(reclaimer->db);
    const uint64_t raw_size = is_pinned ? rocks_raw_size(reclaimer->db) : 0;
    const struct dead_bounds bounds = dead_bytes_bounds_of(&range);
    const struct bytes from = bytes_of(bounds.from, sizeof bounds.from);
    const struct bytes to = bytes_of(bounds.to, sizeof bounds.to);
    rocks_layout_split_wide(reclaimer->db, from, to, ROCKS_COMPACTION_SIZE_MAX);
    if (limits == NULL) {
        rocks_compact_range(reclaimer->db, from, to);
    } else if (!rocks_merge(reclaimer->db, from, to, *limits)) {
        return false;
    }
    if (atomic_load(&reclaimer->is_closing)) {
        return false;
    }
    const uint64_t freed_max =
        is_pinned ? minus_u64(raw_size, rocks_raw_size(reclaimer->db)) : UINT64_MAX;
    if (account_freed_garbage(reclaimer, range, freed_max) > 0) {
        reclaimer->pinned_sequence = sequence;
    }
    if (is_complete) {
        reclaimer->clean_sequence = freeable;
    }
    return true;
}

static void reclaim_range(struct reclaimer *reclaimer, struct dead_range range)
{
    end_deferral(reclaimer);
    atomic_fetch_add(&reclaimer->reclaims, compact_range(reclaimer, range, NULL));
}

/* Merges a deferred level 0 into the last level, which also frees all garbage. */
static void merge_level0(struct reclaimer *reclaimer, struct rocks_layout layout, uint64_t garbage)
{
    const struct merge_limits limits = {.directory = reclaimer->directory,
                                        .free_min = rocks_level0_free_min(layout, reclaimer->order),
                                        .is_cancelled = &reclaimer->is_merge_cancelled};
    if (compact_range(reclaimer, (struct dead_range){0, LAST_PREFIX, garbage}, &limits)) {
        atomic_fetch_add(&reclaimer->merges, 1);
    } else if (!atomic_load(&reclaimer->is_closing)) {
        end_deferral(reclaimer);
    }
}

static bool has_large_deletion(const struct reclaimer *reclaimer)
{
    return atomic_load(&reclaimer->large_deletions) != atomic_load(&reclaimer->reclaimed_deletions);
}

static uint64_t size_min(const struct reclaimer *reclaimer, struct reclaim_order order)
{
    if (order.is_eager) {
        return EAGER_SIZE_MIN;
    }
    return order.stays_small || has_large_deletion(reclaimer) ? SMALL_SIZE_MIN : BUSY_SIZE_MIN;
}

/* Whether a compaction of all keys fits on the disk, found by reading the live rows. This is for a
 * nearly full disk, where the safety margin of compaction_fits alone exceeds the free space. */
static bool live_rows_fit(struct reclaimer *reclaimer, uint64_t garbage, bool is_full_compaction)
{
    const uint64_t free = reclaimer->order.free;
    const bool has_changed =
        is_full_compaction || garbage > reclaimer->counted_garbage + EAGER_SIZE_MIN ||
        garbage < reclaimer->counted_garbage || free > reclaimer->counted_free + FREE_MIN;
    if (!has_changed || rocks_number(reclaimer->db, ROCKS_SNAPSHOTS) > 0) {
        return false; /* A compaction also writes the rows that a snapshot sees. */
    }
    if (rocks_layout_rows_fit(reclaimer->db, free - FREE_MIN, &reclaimer->is_closing)) {
        return true;
    }
    reclaimer->counted_garbage = garbage;
    reclaimer->counted_free = free;
    return false;
}

/* Whether to compact *range, which has the most garbage. It may be widened to all keys. */
static bool should_compact(struct reclaimer *reclaimer,
                           struct dead_range *range,
                           uint64_t all_garbage,
                           bool is_full_compaction)
{
    const struct reclaim_order order = reclaimer->order;
    const bool has_garbage = range->size >= size_min(reclaimer, order);
    if (has_garbage && compaction_fits(reclaimer, range->size)) {
        return true;
    }
    if (!order.stays_small) {
        return false;
    }
    const struct rocks_layout layout = rocks_layout_of(reclaimer->db);
    const bool has_unmerged =
        layout.unmerged >= SMALL_SIZE_MIN && layout.unmerged >= layout.size / part_of(order);
    *range = (struct dead_range){0, LAST_PREFIX, all_garbage};
    return (has_garbage || has_unmerged || is_full_compaction) &&
           (compaction_fits(reclaimer, all_garbage) ||
            live_rows_fit(reclaimer, all_garbage, is_full_compaction));
}

/* Removes from `garbage` the part that snapshots still keep, and returns the size of that part. */
static uint64_t leave_out_pinned(struct reclaimer *reclaimer, struct dead_bytes *garbage)
{
    if (rocks_freeable_sequence(reclaimer->db) >= reclaimer->pinned_sequence) {
        const uint64_t size = dead_bytes_size(&reclaimer->pinned);
        reclaimer->unpinned_size += size;
        if (is_large_deletion(size, rocks_number(reclaimer->db, ROCKS_LIVE_SIZE))) {
            atomic_fetch_add(&reclaimer->large_deletions, 1);
        }
        dead_bytes_deinit(&reclaimer->pinned);
    }
    for (size_t i = 0; i < reclaimer->pinned.count; i++) {
        (void)dead_bytes_remove(garbage,
                                reclaimer->pinned.ranges[i]); /* The rest is summed later. */
    }
    return dead_bytes_size(&reclaimer->pinned);
}

/* The reclaimer's thread. It runs only one compaction, because the free space must be measured
 * again before the next. */
static void *run_compaction(void *context)
{
    struct reclaimer *reclaimer = context;
    if (!rocks_is_compacting(reclaimer->db)) {
        rocks_layout_delete_obsolete(reclaimer->db, reclaimer->directory);
    }
    struct dead_bytes garbage = {0};
    Q_CHECK(pthread_mutex_lock(&reclaimer->compacting) == 0);
    atomic_store(&reclaimer->is_merge_cancelled, false);
    const struct rocks_layout layout = rocks_layout_of(reclaimer->db);
    const struct level0_plan plan = choose_plan(reclaimer, layout);
    follow_plan(reclaimer, plan);
    const uint64_t large_deletions = atomic_load(&reclaimer->large_deletions);
    Q_CHECK(pthread_mutex_lock(&reclaimer->lock) == 0);
    for (size_t i = 0; i < reclaimer->garbage.count; i++) {
        dead_bytes_add(&garbage, reclaimer->garbage.ranges[i]);
    }
    Q_CHECK(pthread_mutex_unlock(&reclaimer->lock) == 0);
    const uint64_t pinned = leave_out_pinned(reclaimer, &garbage);
    struct dead_range best = {0};
    for (size_t from = 0; from < garbage.count;) {
        const struct dead_range range = choose_range(reclaimer, &garbage, &from);
        best = range.size > best.size ? range : best;
    }
    const uint64_t all_garbage = dead_bytes_size(&garbage);
    dead_bytes_deinit(&garbage);
    const uint64_t began_ms = clock_monotonic_ms();
    const bool is_full_compaction =
        reclaimer->order.is_full_compaction &&
        full_compaction_backoff_is_over(&reclaimer->pause, began_ms) &&
        rocks_freeable_sequence(reclaimer->db) > reclaimer->clean_sequence;
    const uint64_t size = rocks_number(reclaimer->db, ROCKS_LIVE_SIZE);
    if (should_compact(reclaimer, &best, all_garbage, is_full_compaction)) {
        atomic_store(&reclaimer->is_reclaiming, true);
        reclaim_range(reclaimer, best);
        atomic_store(&reclaimer->judged_garbage, 0);
        atomic_store(&reclaimer->is_reclaiming, false);
        if (best.size < BUSY_SIZE_MIN) { /* The large deletion is dealt with; little was left. */
            atomic_store(&reclaimer->reclaimed_deletions, large_deletions);
        }
    } else {
        atomic_store(&reclaimer->judged_garbage, all_garbage + pinned);
        atomic_store(&reclaimer->reclaimed_deletions, large_deletions);
        if (rocks_level0_is_merge_due(plan, layout)) {
            merge_level0(reclaimer, layout, all_garbage);
        }
    }
    if (is_full_compaction && best.last == LAST_PREFIX) {
        const uint64_t now_ms = clock_monotonic_ms();
        full_compaction_backoff_begin(&reclaimer->pause, now_ms, now_ms - began_ms);
    }
    full_compaction_backoff_note_sizes(&reclaimer->pause, size,
                                       rocks_number(reclaimer->db, ROCKS_LIVE_SIZE));
    Q_CHECK(pthread_mutex_unlock(&reclaimer->compacting) == 0);
    atomic_store(&reclaimer->is_done, true);
    return NULL;
}

static void join_thread(struct reclaimer *reclaimer)
{
    Q_CHECK(pthread_join(reclaimer->thread, NULL) == 0);
    reclaimer->has_thread = false;
    reclaimer->next_at_ms = clock_monotonic_ms() + LOOK_MS;
}

/* ---- interface ---- */

struct reclaimer *reclaimer_new(const char *directory, rocksdb_t *db, struct rocks_loader *loader)
{
    const size_t directory_size = strlen(directory) + 1;
    const size_t path_size = strlen(directory) + sizeof FILE_NAME;
    struct reclaimer *reclaimer = heap_alloc(sizeof *reclaimer + path_size);
    (void)snprintf(reclaimer->path, path_size, "%s" FILE_NAME, directory);
    reclaimer->directory = memcpy(heap_alloc_raw(directory_size), directory, directory_size);
    reclaimer->db = db;
    reclaimer->loader = loader;
    reclaimer->pace = rocks_loader_pace(loader);
    Q_CHECK(pthread_mutex_init(&reclaimer->configuring, NULL) == 0);
    Q_CHECK(pthread_mutex_init(&reclaimer->lock, NULL) == 0);
    Q_CHECK(pthread_mutex_init(&reclaimer->compacting, NULL) == 0);
    dead_bytes_load(&reclaimer->garbage, reclaimer->path);
    return reclaimer;
}

void reclaimer_free(struct reclaimer *reclaimer)
{
    if (reclaimer == NULL) {
        return;
    }
    if (reclaimer->has_thread) {
        atomic_store(&reclaimer->is_closing, true);
        rocksdb_disable_manual_compaction(reclaimer->db);
        join_thread(reclaimer);
    }
    dead_bytes_deinit(&reclaimer->garbage);
    dead_bytes_deinit(&reclaimer->sampled);
    dead_bytes_deinit(&reclaimer->emptied);
    dead_bytes_deinit(&reclaimer->pinned);
    Q_CHECK(pthread_mutex_destroy(&reclaimer->configuring) == 0);
    Q_CHECK(pthread_mutex_destroy(&reclaimer->lock) == 0);
    Q_CHECK(pthread_mutex_destroy(&reclaimer->compacting) == 0);
    heap_free(reclaimer->directory);
    heap_free(reclaimer);
}

void reclaimer_note_options(struct reclaimer *reclaimer, rocksdb_options_t *options)
{
    reclaimer->is_paused = rocksdb_options_get_disable_auto_compactions(options) != 0;
}

bool reclaimer_purge(struct reclaimer *reclaimer, struct bytes from, struct bytes to, uint64_t free)
{
    /* Only rows outside of the range are written again. */
    const uint64_t all = rocks_number(reclaimer->db, ROCKS_LIVE_SIZE);
    const uint64_t dead = reclaimer_size_of(reclaimer, from, to);
    const uint64_t alive = all > dead ? all - dead : 0;
    const bool fits = free >= alive + FREE_MIN || free >= ROCKS_COMPACTION_NEED;
    atomic_store(&reclaimer->is_ingesting, true);
    if (!fits && rocks_loader_plan(reclaimer->loader).policy != LEVEL0_DEFERRED) {
        return false;
    }
    atomic_store(&reclaimer->is_merge_cancelled, true);
    rocks_pace_set_reason(reclaimer->pace, PACE_FOR_INGESTION, true);
    Q_CHECK(pthread_mutex_lock(&reclaimer->compacting) == 0);
    end_deferral(reclaimer);
    if (fits) {
        reclaim_range(reclaimer, (struct dead_range){dead_bytes_prefix_of(from),
                                                     dead_bytes_prefix_of(to), UINT64_MAX});
    }
    Q_CHECK(pthread_mutex_unlock(&reclaimer->compacting) == 0);
    rocks_pace_set_reason(reclaimer->pace, PACE_FOR_INGESTION, false);
    return fits;
}

void reclaimer_end_ingestion(struct reclaimer *reclaimer)
{
    atomic_store(&reclaimer->is_ingesting, false);
}

void reclaimer_set_base_level_size(struct reclaimer *reclaimer, uint64_t size)
{
    Q_CHECK(pthread_mutex_lock(&reclaimer->configuring) == 0);
    configure(reclaimer, &(struct rocks_option){"max_bytes_for_level_base", size}, 1);
    Q_CHECK(pthread_mutex_unlock(&reclaimer->configuring) == 0);
}

uint64_t reclaimer_garbage_of(struct reclaimer *reclaimer, struct bytes from, struct bytes to)
{
    /* With a size of 0, nothing is removed. */
    const struct dead_range range = {dead_bytes_prefix_of(from), dead_bytes_prefix_of(to), 0};
    Q_CHECK(pthread_mutex_lock(&reclaimer->lock) == 0);
    const uint64_t size = dead_bytes_remove(&reclaimer->garbage, range);
    Q_CHECK(pthread_mutex_unlock(&reclaimer->lock) == 0);
    return size;
}

struct rocks_usage reclaimer_usage(struct reclaimer *reclaimer)
{
    Q_CHECK(pthread_mutex_lock(&reclaimer->lock) == 0);
    const uint64_t garbage = dead_bytes_size(&reclaimer->garbage);
    Q_CHECK(pthread_mutex_unlock(&reclaimer->lock) == 0);
    return (struct rocks_usage){
        .size = rocks_number(reclaimer->db, ROCKS_LIVE_SIZE),
        .garbage = garbage,
        .merges = atomic_load(&reclaimer->merges),
        .level0_files = rocks_level0_measure(reclaimer->db).files,
        .level0_policy = rocks_loader_plan(reclaimer->loader).policy,
        .reclaims = atomic_load(&reclaimer->reclaims),
        .is_reclaiming = atomic_load(&reclaimer->is_reclaiming) ||
                         garbage > atomic_load(&reclaimer->judged_garbage) + SMALL_SIZE_MIN,
        .is_compacting = rocks_is_compacting(reclaimer->db),
    };
}

/* Whether the thread might choose another policy for level 0. With `may_defer` that is always
 * possible: it depends on the list of files, which only the thread reads. */
static bool may_change_plan(struct reclaimer *reclaimer,
                            struct reclaim_order order,
                            enum level0_policy policy)
{
    const struct level0_history history = rocks_loader_history(reclaimer->loader);
    const bool is_batched = order.may_batch && rocks_level0_may_batch(&history);
    return order.may_defer || policy != (is_batched ? LEVEL0_BATCHED : LEVEL0_PROMPT);
}

void reclaimer_run(struct reclaimer *reclaimer, struct reclaim_order order)
{
    const bool is_urgent = has_large_deletion(reclaimer);
    rocks_pace_set_reason(reclaimer->pace, PACE_FOR_SPACE, order.needs_space || is_urgent);
    if (reclaimer->has_thread && atomic_load(&reclaimer->is_done)) {
        join_thread(reclaimer);
    }
    reclaimer->has_shortage_ended |= !order.has_shortage;
    const struct rocks_usage usage = reclaimer_usage(reclaimer);
    if (order.free < FREE_MIN) {
        end_deferral_on_full_disk(reclaimer);
        return;
    }
    const bool is_short = order.free < order.need;
    const bool must_retry = atomic_load(&reclaimer->is_manifest_at_risk) &&
                            clock_monotonic_ms() >= atomic_load(&reclaimer->retry_at_ms);
    if (is_short != reclaimer->is_paused || must_retry ||
        atomic_load(&reclaimer->has_stale_options)) {
        Q_CHECK(pthread_mutex_lock(&reclaimer->configuring) == 0);
        reclaimer->is_paused = is_short;
        set_options(reclaimer);
        Q_CHECK(pthread_mutex_unlock(&reclaimer->configuring) == 0);
    }
    const bool has_work = usage.garbage >= size_min(reclaimer, order) || order.stays_small ||
                          is_urgent || may_change_plan(reclaimer, order, usage.level0_policy);
    /* Under LEVEL0_DEFERRED only the thread starts compactions, so it runs after each flush. */
    const bool is_due =
        is_urgent || clock_monotonic_ms() >= reclaimer->next_at_ms ||
        (usage.level0_policy == LEVEL0_DEFERRED && atomic_load(&reclaimer->has_new_file));
    if (!has_work || !is_due || reclaimer->has_thread || (is_short && usage.is_compacting)) {
        return;
    }
    if (reclaimer->has_shortage_ended) {
        full_compaction_backoff_reset(&reclaimer->pause);
        reclaimer->has_shortage_ended = false;
    }
    reclaimer->order = order;
    atomic_store(&reclaimer->has_new_file, false);
    atomic_store(&reclaimer->is_done, false);
    reclaimer->has_thread = thread_start(&reclaimer->thread, run_compaction, reclaimer) == 0;
    if (reclaimer->has_thread) {
        (void)pthread_setname_np(reclaimer->thread, "reclaim"); /* For top and perf. */
    }
}
