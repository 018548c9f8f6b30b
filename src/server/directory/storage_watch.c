#include "server/directory/storage_watch.h"

#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "node/background/pacer.h"
#include "node/groups/disk_space.h"
#include "node/raft/log/log_sender.h"
#include "server/server_private.h"
#include "store/rocks/full_compaction_backoff.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/statvfs.h>

#define MIB ((uint64_t)1024 * 1024)

/* The part of the reserve for writes in progress and for deletions. It is at most a quarter of the
 * disk. */
#define RESERVE_BASE (32 * MIB)
/* Estimates of the largest compaction. That of level 0 is LEVEL_0_TABLES times the setting
 * table-memory, and those of other levels are COMPACTION_MAX bytes. */
#define LEVEL_0_TABLES 8
#define COMPACTION_MAX ROCKS_COMPACTION_NEED
/* From this size of the database on, level 0 may collect more flushes before it is compacted. A
 * smaller database is cheap to rewrite, and a large level 0 would multiply its size. */
#define BATCHING_SIZE_MIN (512 * MIB)
/* From this size of the database on, compactions of level 0 may be deferred
 * (store/rocks/rocks_space.h). A smaller database is about as large as the few flushes that RocksDB
 * collects anyway. */
#define DEFERRING_SIZE_MIN (64 * MIB)

/* Interval between measurements. Reading RocksDB's statistics takes its mutex. */
#define LOOK_US        100000
#define LOOK_FACTOR    50
#define DELETION_US    1000000
#define LOG_SHRINK_MIN (4 * MIB)
#define IDLE_AFTER_MS  20000
/* The write-back cache is flushed early if its deletions free at least FREED_MIN bytes. When space
 * is needed, any amount is enough. */
#define FREED_MIN      MIB
#define FREED_PART     16         /* A busy node must also free 1/FREED_PART of its data. */
#define BUSY_FREED_MIN (64 * MIB) /* Minimum for a busy node with ample space. */
#define FLUSH_EVERY_MS 1000
/* Writes wait for this long for a flush, and for the compaction that its garbage starts. */
#define PATIENCE_MS (3 * FLUSH_EVERY_MS)
/* After space has been short for this long, the estimates of garbage are no longer trusted. */
#define THOROUGH_AFTER_MS 5000

/* What a compaction may write before it frees its input. */
static uint64_t compaction_need(const struct server *server, uint64_t data)
{
    return min_u64(data, max_u64(COMPACTION_MAX, LEVEL_0_TABLES * server->config.table_memory));
}

/* Measures RocksDB's disk use. When space is tight, it also measures the files that exist only
 * until a compaction or a flush ends. Those change fast, so they are measured as often as is
 * cheap. */
static void sample_engine_usage(struct server *server, uint64_t flushes)
{
    struct storage_watch *watch = &server->storage;
    const uint64_t now_us = clock_monotonic_us();
    if (now_us < watch->look_at_us && flushes == watch->looked_at_flushes) {
        return;
    }
    watch->look_at_us = now_us + LOOK_US;
    watch->looked_at_flushes = flushes;
    watch->looked_at_free = watch->free;
    watch->rocks = rocks_usage(server->rocks);
    watch->knows_backlog = false;
    watch->files = (struct rocks_files){0};
    if (watch->free < 3 * compaction_need(server, UINT64_MAX)) {
        char path[sizeof server->config.data_directory + 8];
        (void)snprintf(path, sizeof path, "%s/db", server->config.data_directory);
        watch->files = rocks_files_in(path);
        watch->look_at_us =
            now_us + min_u64(LOOK_US, LOOK_FACTOR * (clock_monotonic_us() - now_us));
    }
    if (watch->rocks.is_compacting) {
        watch->compacted_at_us = now_us;
    }
}

/* Returns the space that a compaction occupies temporarily: its output or, just after its end, its
 * input. Space that has become free since the last measurement is deducted, because it may be the
 * same space. */
static uint64_t compacting_size(const struct server *server)
{
    const struct storage_watch *watch = &server->storage;
    const uint64_t gained = minus_u64(watch->free, watch->looked_at_free);
    const uint64_t unused = minus_u64(watch->files.tables, watch->rocks.size + gained);
    return clock_monotonic_us() < watch->compacted_at_us + DELETION_US ? unused : 0;
}

static struct disk_usage measure(void *context)
{
    struct server *server = context;
    struct storage_watch *watch = &server->storage;
    struct statvfs status;
    if (statvfs(server->config.data_directory, &status) != 0 || status.f_blocks == 0) {
        return (struct disk_usage){.free = UINT64_MAX / 2}; /* Unknown: assume enough. */
    }
    watch->total = (uint64_t)status.f_blocks * status.f_frsize;
    watch->free = (uint64_t)status.f_bavail * status.f_frsize;
    const struct write_cache_stats table = write_cache_stats(server->write_cache);
    sample_engine_usage(server, table.flushes);
    const uint64_t need_max = compaction_need(server, UINT64_MAX);
    const uint64_t compacting = min_u64(compacting_size(server), need_max);
    const uint64_t unwritten = minus_u64(table.unflushed, watch->files.flushing);
    const uint64_t base = min_u64(RESERVE_BASE, watch->total / 4);
    const uint64_t need = compaction_need(server, watch->rocks.size + table.unflushed);
    const bool is_auto = server->config.disk_reserve == DISK_RESERVE_AUTO;
    const uint64_t reserve = is_auto ? base + need : server->config.disk_reserve;
    const uint64_t margin = min_u64(base, reserve) / 2;
    return (struct disk_usage){.free = minus_u64(watch->free + compacting, unwritten),
                               .reserve = reserve,
                               .floor = min_u64(margin + need, reserve - margin),
                               .data = watch->rocks.size,
                               .unflushed = table.unflushed,
                               .compacting = compacting,
                               .margin = margin,
                               .compaction_max = is_auto ? need_max : 0,
                               .is_reclaiming = watch->rocks.is_reclaiming};
}

static uint64_t size_of(void *context, struct bytes from, struct bytes to)
{
    const struct server *server = context;
    return rocks_size_of(server->rocks, from, to) +
           write_cache_unflushed_size(server->write_cache, from, to);
}

static uint64_t garbage_of(void *context, struct bytes from, struct bytes to)
{
    const struct server *server = context;
    return rocks_garbage_of(server->rocks, from, to);
}

static bool is_stalled(void *context)
{
    const struct server *server = context;
    return write_cache_is_stalled(server->write_cache);
}

static bool compactions_are_behind(void *context)
{
    struct server *server = context;
    struct storage_watch *watch = &server->storage;
    if (!watch->knows_backlog) {
        watch->knows_backlog = true;
        /* An unpaced compaction delays clients, so a reshard waits earlier while clients are
         * active. */
        const bool is_strict = pacer_spares_clients(node_pacer(server->node->ctx));
        watch->is_behind = watch->rocks.is_compacting && rocks_is_behind(server->rocks, is_strict);
    }
    return watch->is_behind;
}

bool storage_watch_is_tight(const struct server *server)
{
    struct statvfs status;
    return statvfs(server->config.data_directory, &status) == 0 && status.f_blocks > 0 &&
           (uint64_t)status.f_bavail * status.f_frsize < compaction_need(server, UINT64_MAX);
}

void storage_watch_start(struct server *server)
{
    server->storage =
        (struct storage_watch){.thorough_at_ms = clock_monotonic_ms() + THOROUGH_AFTER_MS};
    const struct disk_probe probe = {.context = server,
                                     .measure = measure,
                                     .size_of = size_of,
                                     .garbage_of = garbage_of,
                                     .is_stalled = is_stalled,
                                     .compactions_are_behind = compactions_are_behind,
                                     .log_shrink_min = LOG_SHRINK_MIN,
                                     .idle_after_ms = IDLE_AFTER_MS,
                                     .patience_ms = PATIENCE_MS};
    node_watch_disk(server->node->groups, &probe);
}

/* Whether to force a flush although the write-back cache knows of no garbage. While space is short,
 * this lets a compaction of all keys run again, which it does only after a flush. Forced flushes
 * create small files, so the wait between them doubles until a compaction has merged those. Its cap
 * is that of the pause between compactions of all keys. */
static bool is_forced_flush_due(struct storage_watch *watch, bool is_short, uint64_t now_ms)
{
    const bool restarts = !is_short || watch->rocks.reclaims != watch->reclaims;
    if (!restarts && now_ms < watch->forced_flush_at_ms) {
        return false;
    }
    watch->reclaims = watch->rocks.reclaims;
    const uint64_t doubled_ms =
        min_u64(2 * watch->forced_flush_wait_ms, FULL_COMPACTION_BACKOFF_MAX_MS);
    watch->forced_flush_wait_ms = max_u64(THOROUGH_AFTER_MS, restarts ? 0 : doubled_ms);
    watch->forced_flush_at_ms = now_ms + watch->forced_flush_wait_ms;
    return !restarts;
}

/* Whether a keyspace has used half of its quota. Compactions are not deferred then, because the
 * overwritten values that level 0 would collect count against the quota. */
static bool is_near_quota(const struct server *server)
{
    const struct cluster_map *map = node_map(server->node->ctx);
    for (size_t i = 0; map != NULL && i < map->keyspace_count; i++) {
        const uint64_t quota = stored_quota_of(&map->keyspaces[i]);
        if (quota > 0 &&
            node_keyspace_size(server->node->groups, map->keyspaces[i].id) >= quota / 2) {
            return true;
        }
    }
    return false;
}

static uint64_t stored_size_of(void *rocks, struct bytes from, struct bytes to)
{
    return rocks_size_of(rocks, from, to);
}

static void measure_deleted_ranges(struct server *server, struct write_cache_stats table)
{
    struct storage_watch *watch = &server->storage;
    if (watch->measured_deletions != table.deleted_ranges + table.flushes) {
        watch->measured_deletions = table.deleted_ranges + table.flushes;
        const uint64_t size =
            write_cache_deleted_size(server->write_cache, stored_size_of, server->rocks);
        watch->deleted_size = min_u64(size, watch->rocks.size + 1);
    }
}

/* Whether the unflushed deletions free enough space to flush them early. */
static bool frees_enough(const struct storage_watch *watch,
                         uint64_t freed,
                         struct reclaim_order order,
                         bool needs_space)
{
    if (!order.is_eager && !order.stays_small) {
        return watch->deleted_size >= BUSY_FREED_MIN ||
               freed >= max_u64(BUSY_FREED_MIN, watch->rocks.size / FREED_PART);
    }
    if (order.is_eager) {
        return watch->deleted_size > 0 || freed >= (needs_space ? 1 : FREED_MIN);
    }
    return watch->deleted_size >= FREED_MIN ||
           freed >= max_u64(FREED_MIN, watch->rocks.size / FREED_PART);
}

void storage_watch_reclaim(struct server *server)
{
    struct storage_watch *watch = &server->storage;
    const struct disk_status status = node_disk_status(server->node->groups);
    const bool is_short_here = disk_status_is_short(&status);
    const bool needs_space = is_short_here || status.is_over_quota;
    const bool is_tight = (status.usage.free + status.retained_bytes) / 2 < status.usage.reserve;
    /* A peer that is short of space uses this node's sizes to estimate whether the live data would
     * fit there. So this node then keeps its own files near the size of the live data. */
    const bool has_short_peer = disk_space_has_short_peer(server->node->groups);
    const bool stays_small = needs_space || is_tight || has_short_peer;
    const bool is_short = is_short_here || (has_short_peer && status.is_idle);
    const bool is_eager = needs_space || status.is_idle;
    write_cache_poll(server->write_cache);
    const char *filter_error = rocks_take_filter_error(server->rocks);
    if (filter_error != NULL) {
        log_event(LOG_WARN, "key_filter_failed", "reason=\"%s\"", filter_error);
    }
    const struct write_cache_stats table = write_cache_stats(server->write_cache);
    const uint64_t now_ms = clock_monotonic_ms();
    if (!is_short) {
        watch->thorough_at_ms = now_ms + THOROUGH_AFTER_MS;
    }
    const bool has_space_to_spare = !is_eager && !stays_small;
    const bool are_reads_rare = file_reads_are_rare(&watch->file_reads, table, now_ms);
    const struct reclaim_order order = {
        .is_eager = is_eager,
        .needs_space = needs_space || is_tight,
        .may_batch = has_space_to_spare && watch->rocks.size >= BATCHING_SIZE_MIN,
        .may_defer = has_space_to_spare && are_reads_rare &&
                     watch->rocks.size >= DEFERRING_SIZE_MIN && !is_near_quota(server),
        .stays_small = stays_small,
        .is_full_compaction = now_ms >= watch->thorough_at_ms,
        .has_shortage = is_short_here || has_short_peer,
        .free = status.usage.free,
        .need = compaction_need(server, watch->rocks.size),
        .need_max = compaction_need(server, UINT64_MAX),
        .reserve = status.usage.reserve};
    measure_deleted_ranges(server, table);
    const bool frees =
        frees_enough(watch, table.freed, order, needs_space) && now_ms >= watch->flush_at_ms;
    if (status.usage.free > status.usage.compacting &&
        (frees || is_forced_flush_due(watch, is_short && table.unflushed > 0, now_ms))) {
        watch->flush_at_ms = now_ms + FLUSH_EVERY_MS;
        /* The next write reports a failure. */
        (void)server->write_cache->ops->flush(server->write_cache, false);
    }
    if (watch->total > 0) {
        rocks_reclaim(server->rocks, order);
    }
}

static void print_quotas(const struct server *server, struct buf *out)
{
    const struct cluster_map *map = node_map(server->node->ctx);
    metrics_family(out, "quorate_keyspace_quota_bytes", "gauge",
                   "Quota of a keyspace that has one.");
    for (size_t i = 0; map != NULL && i < map->keyspace_count; i++) {
        if (map->keyspaces[i].quota > 0) {
            buf_append_format(out, "quorate_keyspace_quota_bytes{keyspace=\"%s\"} %" PRIu64 "\n",
                              map->keyspaces[i].name.text, map->keyspaces[i].quota);
        }
    }
    metrics_family(out, "quorate_keyspace_size_bytes", "gauge",
                   "Stored size of one replica of a keyspace.");
    for (size_t i = 0; map != NULL && i < map->keyspace_count; i++) {
        if (map->keyspaces[i].succeeds == KEYSPACE_NONE) {
            buf_append_format(out, "quorate_keyspace_size_bytes{keyspace=\"%s\"} %" PRIu64 "\n",
                              map->keyspaces[i].name.text,
                              node_keyspace_size(server->node->groups, map->keyspaces[i].id));
        }
    }
}

/* Returns the disk space to add so that `missing` more bytes are usable. On a very small disk that
 * is more than `missing`, because the reserve grows with the disk. */
static uint64_t needed_size(const struct storage_watch *watch, uint64_t missing)
{
    return missing + min_u64(missing, minus_u64(4 * RESERVE_BASE, watch->total)) * 2 / 5;
}

void storage_watch_print(const struct server *server, struct buf *out)
{
    const struct storage_watch *watch = &server->storage;
    const struct disk_status status = node_disk_status(server->node->groups);
    const uint64_t unflushed_garbage =
        min_u64(watch->deleted_size + write_cache_stats(server->write_cache).freed,
                minus_u64(watch->rocks.size, watch->rocks.garbage));
    metrics_number(out, "quorate_disk_size_bytes", "gauge",
                   "Size of the file system of the data directory.", (double)watch->total);
    metrics_number(out, "quorate_disk_free_bytes", "gauge",
                   "What is free there once everything in memory is flushed.",
                   (double)status.usage.free);
    metrics_number(out, "quorate_disk_reserve_bytes", "gauge",
                   "With less free, this node has no room for writes that add data.",
                   (double)status.usage.reserve);
    metrics_number(out, "quorate_disk_needed_bytes", "gauge",
                   "Further space that this node needs to be current and above its reserve.",
                   (double)needed_size(watch, status.needed));
    metrics_number(out, "quorate_disk_low", "gauge", "1 while it is below its reserve.",
                   status.level != DISK_OK);
    metrics_number(out, "quorate_background_disk_ratio", "gauge",
                   "Share of the time in which background work may use the disk.",
                   pacer_disk_percent(node_pacer(server->node->ctx), clock_monotonic_ms()) / 100.0);
    metrics_number(out, "quorate_log_retained_bytes", "gauge",
                   "Log kept on disk only for lagging replicas and archivers.",
                   (double)status.retained_bytes);
    metrics_number(out, "quorate_catch_up_bytes_total", "counter",
                   "Entries read from the log on disk and sent to replicas that lag.",
                   (double)log_sender_sent_bytes(server->node->groups));
    metrics_number(out, "quorate_data_bytes", "gauge", "Size of the table files in db/.",
                   (double)watch->rocks.size);
    metrics_number(out, "quorate_data_garbage_bytes", "gauge",
                   "Estimate of the deleted data in them.",
                   (double)(watch->rocks.garbage + unflushed_garbage));
    metrics_number(out, "quorate_data_reclaims_total", "counter",
                   "Compactions that were run to give that space back.",
                   (double)watch->rocks.reclaims);
    metrics_number(out, "quorate_data_level0_files", "gauge",
                   "Flushed files that no compaction has merged yet.",
                   (double)watch->rocks.level0_files);
    metrics_number(out, "quorate_data_merges_deferred", "gauge",
                   "1 while those files are collected until they are as large as the data.",
                   watch->rocks.level0_policy == LEVEL0_DEFERRED);
    metrics_number(out, "quorate_data_merges_total", "counter",
                   "Compactions of files that were collected in this way.",
                   (double)watch->rocks.merges);
    metrics_number(out, "quorate_writes_without_space_total", "counter",
                   "Writes that this node refused with NOSPACE.", (double)status.refusals);
    print_quotas(server, out);
}
