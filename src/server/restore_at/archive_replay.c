#include "server/restore_at/archive_replay.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "cli/backup/archive/restorable.h"
#include "cli/backup/format/rows_file.h"
#include "db/archive/entry_summary.h"
#include "db/archive/row_page.h"
#include "server/memory/allocator.h"

#include <stdlib.h>

#define QUEUE_SIZE_MAX ((size_t)16 * 1024 * 1024)
/* An entry or row above this size is copied several times in memory, so the engine's caches shrink
 * to make room for it. */
#define LARGE_ENTRY_SIZE ((size_t)8 * 1024 * 1024)

static void follow_space(struct archive_replay *run)
{
    scratch_space_follow(&run->space, run->client, run->scratch_parent,
                         scratch_engine_new_size(&run->scratch));
}

/* From the first large row or entry on, freed pages go back to the kernel at once. That is not done
 * from the start, because it costs a page fault for each block that is read. */
static void note_large(struct archive_replay *run)
{
    allocator_set_short(true);
    scratch_engine_limit(&run->scratch);
}

static int make_room(struct archive_replay *run)
{
    note_large(run);
    return scratch_engine_shrink(&run->scratch);
}

/* ---- the base ---- */

static int load_row(void *context, struct bytes rest, struct bytes value)
{
    struct archive_replay *run = context;
    struct storage_key key;
    storage_key_space(&key, run->loading, SPACE_META);
    key.size--; /* `rest` begins with the byte of the key space. */
    if (rest.size == 0 || rest.size > sizeof key.data - key.size) {
        return Q_EPROTO;
    }
    memcpy(key.data + key.size, rest.data, rest.size);
    key.size += rest.size;
    if (value.size > LARGE_ENTRY_SIZE) {
        note_large(run);
    }
    const int err = scratch_engine_load(&run->scratch, storage_key_bytes(&key), value);
    run->has_engine_failed = err != Q_OK && err != Q_EPROTO;
    if (run->has_engine_failed) {
        scratch_engine_explain(&run->scratch, err, run->error, sizeof run->error);
    }
    return err;
}

static int load_page(void *context, struct bytes page)
{
    struct archive_replay *run = context;
    run->bytes_read += page.size;
    progress_update(&run->progress, (double)run->bytes_read / (double)(run->base_size + 1),
                    run->bytes_read);
    follow_space(run);
    return row_page_read(page, load_row, run);
}

static bool load_shard(struct archive_replay *run, const json_t *data)
{
    run->loading = (group_id)cluster_number(data, "shard");
    const int err = shard_read_rows(run->base, data, load_page, run, run->error, sizeof run->error);
    /* A malformed page is found before the file's checksum is checked. Read again, so that a bad
     * checksum names the file. */
    if (err != Q_OK && run->error[0] == '\0' &&
        shard_read_rows(run->base, data, NULL, NULL, run->error, sizeof run->error) == Q_OK) {
        (void)snprintf(run->error, sizeof run->error, "%s: the rows of shard %u are malformed",
                       object_store_location(run->base), run->loading);
    }
    if (err != Q_OK && !run->has_engine_failed) {
        archive_replay_blame(run, FAILED_BASE, err);
    }
    return err == Q_OK;
}

static bool open_scratch(struct archive_replay *run)
{
    const struct replay_input input = {
        .base_size = run->base_size,
        .log_size = run->archive != NULL ? archive_log_size(run->archive, run->plan) : 0};
    return scratch_engine_open(&run->scratch, run->scratch_parent, input, run->error,
                               sizeof run->error) &&
           scratch_space_announce(&run->space, run->client, run->scratch_parent, input, run->error,
                                  sizeof run->error);
}

static int compare_shards(const void *a, const void *b)
{
    const int64_t first = cluster_number(*(const json_t *const *)a, "shard");
    const int64_t second = cluster_number(*(const json_t *const *)b, "shard");
    return (first > second) - (first < second);
}

static bool load_shards(struct archive_replay *run, const json_t *rows)
{
    const size_t count = json_array_size(rows);
    const json_t **sorted = heap_alloc((count + 1) * sizeof(const json_t *));
    for (size_t i = 0; i < count; i++) {
        sorted[i] = json_array_get(rows, i);
    }
    qsort(sorted, count, sizeof(const json_t *), compare_shards);
    bool is_loaded = true;
    progress_begin_logged(&run->progress, run->client->errors, "base");
    for (size_t i = 0; is_loaded && i < count; i++) {
        is_loaded = load_shard(run, sorted[i]);
    }
    progress_end(&run->progress);
    heap_free(sorted);
    const int err = is_loaded ? scratch_engine_end_load(&run->scratch) : Q_OK;
    if (err != Q_OK) {
        scratch_engine_explain(&run->scratch, err, run->error, sizeof run->error);
    }
    return is_loaded && err == Q_OK;
}

static bool load_base(struct archive_replay *run, keyspace_id keyspace)
{
    if (json_object_get(run->base_manifest, "root") == NULL) {
        (void)snprintf(run->error, sizeof run->error, "%s is not the base of an archive",
                       object_store_location(run->base));
        return false;
    }
    json_t *rows = archive_base_rows(run->base_manifest, keyspace);
    run->base_size = 0;
    run->bytes_read = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        run->base_size += (uint64_t)cluster_number(json_array_get(rows, i), "size");
    }
    const bool is_loaded = open_scratch(run) && load_shards(run, rows);
    json_decref(rows);
    return is_loaded;
}

/* ---- the log ---- */

static bool check_replay(struct archive_replay *run, int err)
{
    if (err != Q_OK && replay_error(run->replay)[0] != '\0') {
        (void)snprintf(run->error, sizeof run->error, "%s", replay_error(run->replay));
    } else if (err != Q_OK) {
        scratch_engine_explain(&run->scratch, err, run->error, sizeof run->error);
    }
    return err == Q_OK;
}

static bool add_entry(struct archive_replay *run, const struct archive_entry *archived)
{
    const struct raft_entry entry = {.term = archived->term,
                                     .hlc = archived->hlc,
                                     .kind = (enum raft_entry_kind)archived->kind,
                                     .payload = archived->payload};
    if (archived->shard != CLUSTER_GROUP_ROOT && entry_may_write(&entry, run->arguments)) {
        run->write_read_ms = max_u64(run->write_read_ms, archived->read_at_ms);
    }
    run->bytes_read += entry.payload.size;
    follow_space(run);
    const bool is_large = entry.payload.size > LARGE_ENTRY_SIZE;
    int err = is_large ? make_room(run) : Q_OK;
    err = err == Q_OK ? replay_add(run->replay, archived->shard, archived->index, &entry) : err;
    return check_replay(run, err == Q_OK && is_large ? scratch_engine_shrink(&run->scratch) : err);
}

/* Detects whether the cluster's clock was ahead at the time to be restored. `served_ms` is when the
 * cluster gave the last replayed entry to the archiver, by the cluster's clock. If that is much
 * later than the watermark, either the archiver lagged or the clock was ahead. Only in the second
 * case do later entries have an earlier time of serving, once the clock has been corrected. */
static bool clock_was_ahead(struct archive_cursor *cursor,
                            uint64_t served_ms,
                            uint64_t watermark_ms)
{
    struct archive_item item;
    while (watermark_ms + CLOCK_ERROR_MS_MAX < served_ms &&
           archive_cursor_next(cursor, &item) == Q_OK && item.kind != ARCHIVE_END) {
        if (item.kind == ARCHIVE_WATERMARK) {
            watermark_ms = item.time_ms;
        } else if (item.kind == ARCHIVE_ENTRY &&
                   item.entry.read_at_ms + CLOCK_ERROR_MS_MAX < served_ms) {
            return true;
        }
    }
    return false;
}

static bool check_log(struct archive_replay *run, int err)
{
    if (err != Q_OK) {
        (void)snprintf(run->error, sizeof run->error, "%s", archive_error(run->archive));
        archive_replay_blame(run, FAILED_LOG, err);
    }
    return err == Q_OK;
}

static bool read_log(struct archive_replay *run, struct archive_cursor *cursor)
{
    const uint64_t from_ms = (uint64_t)cluster_number(run->base_manifest, "cut_ms");
    const uint64_t to_ms = run->plan->at_ms;
    for (uint64_t served_ms = 0;;) {
        struct archive_item item;
        if (!check_log(run, archive_cursor_next(cursor, &item))) {
            return false;
        }
        run->watermark_ms = item.kind == ARCHIVE_WATERMARK ? item.time_ms : run->watermark_ms;
        if (item.kind == ARCHIVE_ENTRY) {
            served_ms = item.entry.read_at_ms;
            if (!add_entry(run, &item.entry)) {
                return false;
            }
        } else if (item.kind == ARCHIVE_END) {
            return true;
        } else if (item.kind == ARCHIVE_WATERMARK && item.time_ms > run->until_ms) {
            run->was_clock_ahead = clock_was_ahead(cursor, served_ms, item.time_ms);
            return true;
        } else if (from_ms < item.time_ms && item.time_ms <= to_ms) {
            progress_update(&run->progress,
                            (double)(item.time_ms - from_ms) / (double)(to_ms - from_ms),
                            run->bytes_read);
        }
    }
}

/* The archiver reads one node after another, so the logs end at different moments. From the last
 * watermark's millisecond on, they may have a write without an earlier one to another shard. */
static uint64_t time_limit_ms(const struct archive_replay *run)
{
    if (run->archive == NULL || (run->until_ms == REPLAY_ALL_TIMES && run->keeps_uneven_end)) {
        return REPLAY_ALL_TIMES;
    }
    return min_u64(run->until_ms, archive_last_watermark_ms(run->archive, run->plan) - 1);
}

static bool replay_log(struct archive_replay *run)
{
    struct archive_cursor *cursor = archive_cursor_new(run->archive, run->plan);
    run->arguments = heap_alloc_raw(REQUEST_ARGS_MAX * sizeof *run->arguments);
    run->bytes_read = 0;
    run->watermark_ms = 0;
    run->write_read_ms = 0;
    progress_begin_logged(&run->progress, run->client->errors, "log");
    const bool is_read = read_log(run, cursor);
    progress_end(&run->progress);
    heap_free(run->arguments);
    archive_cursor_free(cursor);
    /* If all logs were read to their ends again after the last write, they end at one moment,
     * whatever the entries' timestamps say. */
    if (run->until_ms == REPLAY_ALL_TIMES &&
        run->write_read_ms < archive_last_watermark_ms(run->archive, run->plan)) {
        replay_lift_limit(run->replay);
    }
    return is_read;
}

static bool finish_replay(struct archive_replay *run)
{
    if (!check_replay(run, replay_finish(run->replay))) {
        return false;
    }
    run->overrun_ms = run->until_ms == REPLAY_ALL_TIMES
                          ? minus_u64(replay_left_out_ms(run->replay), time_limit_ms(run))
                          : 0;
    return true;
}

bool archive_replay_run(struct archive_replay *run, keyspace_id keyspace)
{
    archive_replay_deinit(run);
    run->error[0] = '\0';
    run->failed_part = FAILED_OTHER;
    run->keyspace = keyspace;
    run->was_clock_ahead = false;
    if (!load_base(run, keyspace)) {
        return false;
    }
    struct engine *engine = run->scratch.engine;
    run->check = source_check_new(run->archive);
    if (run->archive != NULL &&
        !check_log(run,
                   source_check_choose(run->check, run->plan, run->until_ms, &run->watermark_ms))) {
        return false;
    }
    run->replay = replay_new(&(struct replay_options){.engine = engine,
                                                      .until_ms = time_limit_ms(run),
                                                      .keyspace = keyspace,
                                                      .queue_size_max = QUEUE_SIZE_MAX,
                                                      .on_stop = source_check_stop,
                                                      .context = run->check});
    /* Flushing the cache at the end detects a full disk before the cluster is changed. */
    return check_replay(run, source_check_add_stops(run->check, run->replay)) &&
           (run->archive == NULL || replay_log(run)) && finish_replay(run) &&
           check_replay(run, source_check_finish(run->check, run->replay, &run->compared)) &&
           check_replay(run, scratch_engine_shrink(&run->scratch));
}

void archive_replay_blame(struct archive_replay *run, enum failed_part part, int err)
{
    run->failed_part = err != Q_EUNAVAILABLE ? part : FAILED_OTHER;
}

void archive_replay_deinit(struct archive_replay *run)
{
    replay_free(run->replay);
    run->replay = NULL;
    source_check_free(run->check);
    run->check = NULL;
    scratch_engine_close(&run->scratch);
}
