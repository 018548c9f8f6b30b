/* Stores the log entries that the archiver's log tracker delivers, records the flushes and drops of
 * keyspaces among them, and commits the archive. */
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/clock.h"
#include "cli/backup/archive/archiver/private.h"
#include "cli/backup/archive/archiver/schedule.h"
#include "cli/backup/archive/archiver/tracker_resume.h"
#include "db/archive/entry_summary.h"

#include <inttypes.h>

#define CLOCK_WARNING_MS 5000
/* Smaller backward steps of cluster time are ignored. The nodes' cluster times differ by less, and
 * shards ignore such steps too. */
#define STEP_BACK_MS 1000
/* The longest time from a command's timestamp to its commit. */
#define IN_FLIGHT_MS 5000

/* The least time between numbered catalogs on S3, where each request is paid for. */
#define CATALOG_MS 10000

static void add_event(struct archiver *archiver, struct catalog_event event)
{
    event_names_resolve(&archiver->names, archiver->map, &event);
    archive_writer_add_event(&archiver->writer, &event);
}

/* Adds the buffered flushes with their keyspace names. By the end of a round, group 0, which has
 * the names, has been read as far as the shards. */
static void add_flushes(struct archiver *archiver)
{
    struct catalog_event event;
    for (struct reader r = reader_of(buf_bytes(&archiver->flushes));
         catalog_event_read(&r, &event);) {
        add_event(archiver, event);
    }
    buf_clear(&archiver->flushes);
    event_names_forget(&archiver->names, catalog_last_span(archiver->catalog)->complete_ms);
}

static void note_command(struct archiver *archiver,
                         const struct log_batch *batch,
                         const struct raft_entry *entry)
{
    archiver->catalog->end.change_count += !entry_is_locking(entry->payload, archiver->arguments);
    if (entry_may_write(entry, archiver->arguments)) {
        archiver->write_count++;
        archiver->write_read_ms = max_u64(archiver->write_read_ms, batch->read_at_ms);
    }
    archiver->replay_ns += schedule_replay_ns(entry->payload, archiver->arguments);
    if (entry_is_flush(entry->payload, archiver->arguments)) {
        catalog_event_write(
            &archiver->flushes,
            &(struct catalog_event){.kind = CATALOG_FLUSH,
                                    .time_ms = (entry->hlc >> HLC_COUNTER_BITS) - batch->offset_ms,
                                    .group = batch->group,
                                    .keyspace = batch->keyspace});
    }
}

/* Checks the entry's time for a backward step. The cluster's clock may have gone back and caught up
 * again while the archiver was stopped. */
static void note_time(struct archiver *archiver,
                      const struct log_batch *batch,
                      const struct raft_entry *entry)
{
    const uint64_t stamp_ms = entry->hlc >> HLC_COUNTER_BITS;
    const uint64_t time_ms = stamp_ms > batch->offset_ms ? stamp_ms - batch->offset_ms : stamp_ms;
    if (archiver->earliest_entry_ms == 0 || time_ms < archiver->earliest_entry_ms) {
        archiver->earliest_entry_ms = time_ms;
    }
    /* The batch's time offset may have been raised after the entry, so only the raw timestamp is a
     * sure upper bound. */
    const uint64_t rewind_ms = entry_rewind_ms(entry->payload, archiver->arguments);
    const uint64_t latest_ms = rewind_ms != 0 ? rewind_ms : stamp_ms;
    if (archiver->rewound_ms == 0 && latest_ms + IN_FLIGHT_MS < archiver->resumed_ms) {
        archiver->rewound_ms = latest_ms;
    }
}

static void on_entries(void *context, const struct log_batch *batch)
{
    struct archiver *archiver = context;
    struct bytes rest = batch->entries;
    struct raft_entry entry;
    archiver->last_read_ms = batch->read_at_ms;
    for (raft_index index = batch->first; !archiver->has_failed && log_entry_take(&rest, &entry);
         index++) {
        archive_writer_add_entry(&archiver->writer,
                                 &(struct archive_entry){.shard = batch->group,
                                                         .index = index,
                                                         .term = entry.term,
                                                         .hlc = entry.hlc,
                                                         .kind = (uint8_t)entry.kind,
                                                         .payload = entry.payload,
                                                         .read_at_ms = batch->read_at_ms});
        if (entry.kind == RAFT_ENTRY_COMMAND && batch->group != CLUSTER_GROUP_ROOT) {
            note_command(archiver, batch, &entry);
            note_time(archiver, batch, &entry);
        }
        (void)archiver_store(archiver, archive_writer_spill); /* A failure ends the loop. */
    }
    archiver->changed_at_ms = clock_monotonic_ms();
}

static void on_checksum(void *context, const struct log_checksum *checksum)
{
    struct archiver *archiver = context;
    segment_write(
        &archiver->writer.segment,
        &(struct archive_item){.kind = ARCHIVE_CHECKSUM,
                               .entry = {.shard = checksum->group, .index = checksum->index},
                               .hash = checksum->hash});
}

static void on_map(void *context, const struct cluster_map *map, uint64_t time_ms)
{
    struct archiver *archiver = context;
    for (size_t i = 0; i < archiver->map->keyspace_count; i++) {
        const struct cluster_keyspace *old = &archiver->map->keyspaces[i];
        if (old->succeeds == KEYSPACE_NONE && !old->is_provisional &&
            cluster_map_keyspace(map, old->id) == NULL) {
            add_event(archiver, (struct catalog_event){
                                    .kind = CATALOG_DROP, .time_ms = time_ms, .keyspace = old->id});
        }
    }
    event_names_note_change(&archiver->names, archiver->map, map, time_ms);
    cluster_map_copy(archiver->map, map);
    archiver->has_new_map = true;
}

void archiver_start_tracker(struct archiver *archiver)
{
    const struct catalog *catalog = archiver->catalog;
    const struct log_sink sink = {.context = archiver,
                                  .on_entries = on_entries,
                                  .on_map = on_map,
                                  .on_checksum = on_checksum};
    archiver->tracker =
        buf_size(&catalog->positions) == 0
            ? log_tracker_new(&sink)
            : log_tracker_resume(&sink, buf_bytes(&catalog->map), buf_bytes(&catalog->positions));
    if (archiver->tracker == NULL) {
        cluster_error(archiver->client, "this release cannot read the positions in " ARCHIVE_CATALOG
                                        ": continue the archive with the release that wrote it");
        archiver->has_failed = true;
        return;
    }
    archiver->resumed_ms = catalog_last_span(catalog)->complete_ms;
    archiver->rewound_ms = 0;
    archiver->earliest_entry_ms = 0;
    if (buf_size(&catalog->positions) > 0) {
        archive_resume_tracker(archiver->writer.archive, archiver->tracker);
    }
    cluster_map_copy(archiver->map, log_tracker_map(archiver->tracker));
}

/* Limits a watermark to this machine's time, so that a cluster whose clocks jump ahead can neither
 * mark future times as restorable nor make the archive expire. */
static uint64_t limit_by_own_clock(struct archiver *archiver, uint64_t time_ms)
{
    const uint64_t own_ms = clock_wall_ms();
    const bool is_far_ahead = time_ms > own_ms + CLOCK_WARNING_MS;
    if (is_far_ahead && !archiver->has_warned_of_clock) {
        cluster_error(archiver->client,
                      "warning: the cluster's clock is %" PRIu64 " s ahead of this machine's; "
                      "a time can be restored only once both have passed it",
                      (time_ms - own_ms) / 1000);
    }
    archiver->has_warned_of_clock = is_far_ahead;
    return time_ms < own_ms ? time_ms : own_ms;
}

bool archiver_commit(struct archiver *archiver)
{
    struct catalog *catalog = archiver->catalog;
    const struct log_tracker *tracker = archiver->tracker;
    add_flushes(archiver);
    if (tracker != NULL && log_tracker_complete_ms(tracker) != 0) {
        archive_writer_add_watermark(
            &archiver->writer, limit_by_own_clock(archiver, log_tracker_complete_ms(tracker)));
        buf_clear(&catalog->map);
        buf_clear(&catalog->positions);
        log_tracker_save_map(tracker, &catalog->map);
        log_tracker_save_positions(tracker, &catalog->positions);
    }
    archiver_expire(archiver);
    archiver->committed_at_ms = clock_monotonic_ms();
    if (!archiver_store(archiver, archive_writer_commit)) {
        return false;
    }
    archiver->committed_ms = catalog_latest_ms(catalog);
    if (archive_writer_lacks_catalog(&archiver->writer) &&
        (object_store_is_directory(archiver->writer.archive->store) ||
         archiver->committed_at_ms >= archiver->cataloged_at_ms + CATALOG_MS)) {
        archiver_store_catalog(archiver, false);
    }
    return true;
}

void archiver_store_catalog(struct archiver *archiver, bool is_final)
{
    const bool has_failed = archive_writer_store_catalog(&archiver->writer, is_final) != Q_OK;
    if (has_failed && (is_final || !archiver->has_catalog_failed)) {
        cluster_error(archiver->client, "warning: %s; %s", archive_error(archiver->writer.archive),
                      is_final ? "the end of the archive is not recorded"
                               : "trying again after the next commit");
    }
    archiver->has_catalog_failed = has_failed;
    archiver->cataloged_at_ms = has_failed ? 0 : archiver->committed_at_ms;
}

void archiver_record_gap(struct archiver *archiver, const char *reason)
{
    char time[ARCHIVE_TIME_SIZE];
    if (!archiver_commit(archiver)) {
        return;
    }
    if (catalog_latest_ms(archiver->catalog) == 0) {
        cluster_error(archiver->client, "warning: %s; starting again", reason);
    } else {
        cluster_error(archiver->client,
                      "warning: %s; the archive has a gap from %s until its next base", reason,
                      archive_time_text(catalog_latest_ms(archiver->catalog), time));
    }
    catalog_end_span(archiver->catalog, reason);
    log_tracker_free(archiver->tracker);
    archiver->tracker = NULL;
    archiver->has_announced_range = false;
    archiver->last_read_ms = 0;
    archiver->write_read_ms = 0;
    archiver->replaced_ms = 0;
    if (archiver->job != NULL) {
        archive_job_cancel(archiver->job);
    }
    (void)archiver_commit(archiver); /* The caller checks has_failed. */
}

bool archiver_check_time(struct archiver *archiver)
{
    const uint64_t now_ms = archiver->rewound_ms != 0 ? archiver->rewound_ms
                                                      : log_tracker_complete_ms(archiver->tracker);
    const uint64_t archived_ms = catalog_last_span(archiver->catalog)->complete_ms;
    if (now_ms == 0 || now_ms + STEP_BACK_MS >= archived_ms) {
        archiver->earliest_entry_ms =
            log_tracker_has_more(archiver->tracker) ? archiver->earliest_entry_ms : 0;
        return false;
    }
    /* Estimate the time to which the clock went back. The step was after the last round that
     * advanced, and before the first command that shows it. */
    const uint64_t unseen_ms = clock_monotonic_ms() - archiver->advanced_at_ms;
    uint64_t to_ms = now_ms > unseen_ms ? now_ms - unseen_ms : 0;
    if (archiver->earliest_entry_ms != 0 && archiver->earliest_entry_ms < to_ms) {
        to_ms = archiver->earliest_entry_ms;
    }
    char reason[CATALOG_REASON_SIZE];
    catalog_step_back_reason(archived_ms - now_ms, to_ms > STEP_BACK_MS ? to_ms - STEP_BACK_MS : 0,
                             reason);
    archiver_record_gap(archiver, reason);
    return true;
}
