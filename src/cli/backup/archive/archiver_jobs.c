/* Starts the archiver's jobs, one at a time, and commits their results. */
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/backup/archive/archiver_private.h"
#include "cli/backup/archive/retention.h"
#include "cli/backup/archive/schedule.h"
#include "cli/size_text.h"

/* An attempt at a base pauses the cluster's writes, so the wait doubles after each failure. */
#define BASE_RETRY_MS      UINT64_C(1000)
#define BASE_DOUBLINGS_MAX 8
#define UPKEEP_RETRY_MS    (UINT64_C(60) * 1000)
#define CHECK_MS           (UINT64_C(60) * 60 * 1000)
#define REPORT_MS          (UINT64_C(60) * 60 * 1000)

/* The watermark alone is in the past while the archiver catches up. */
static uint64_t cluster_time_ms(const struct archiver *archiver)
{
    const uint64_t complete_ms = log_tracker_complete_ms(archiver->tracker);
    return complete_ms > archiver->last_read_ms ? complete_ms : archiver->last_read_ms;
}

static void delay_next_base(struct archiver *archiver)
{
    const uint64_t wait_ms = BASE_RETRY_MS << archiver->failed_bases;
    archiver->failed_bases += archiver->failed_bases < BASE_DOUBLINGS_MAX;
    archiver->base_at_ms = clock_monotonic_ms() + wait_ms;
}

/* An archive counts as a complete backup in the nodes' metrics when it has just got a base, or
 * needs none. So their alert fires while bases fail or hang. */
static void report_backup(struct archiver *archiver)
{
    if (archiver->bases == BASES_PRESENT && clock_monotonic_ms() >= archiver->report_at_ms) {
        archiver->report_at_ms = clock_monotonic_ms() + REPORT_MS;
        backup_report(archiver->request);
    }
}

static void finish_base(struct archiver *archiver, const struct archive_task *task)
{
    char folder[ARCHIVE_FOLDER_SIZE];
    char time[ARCHIVE_TIME_SIZE];
    char size[SIZE_TEXT_SIZE];
    (void)archive_base_folder(task->base.number, folder);
    if (!task->has_succeeded || task->base.span != catalog_last_span(archiver->catalog)->number) {
        cluster_complain(archiver->client, "%s was not completed, and will be taken again", folder);
        delay_next_base(archiver);
        archiver->has_garbage = true;
        return;
    }
    if (task->base.time_ms > cluster_time_ms(archiver) + SCHEDULE_FUTURE_MS) {
        delay_next_base(archiver); /* It does not count, and the next may be no better. */
    } else {
        archiver->failed_bases = 0;
    }
    if (task->base.is_full) {
        archiver->replaced_ms =
            archiver->bases == BASES_LOST ? task->base.time_ms : archiver->replaced_ms;
        archiver->bases = BASES_PRESENT;
    }
    catalog_add_base(archiver->catalog, &task->base);
    archiver->changed_at_ms = clock_monotonic_ms();
    if (archiver_commit(archiver)) {
        cluster_complain(archiver->client, "%s is complete: %s at %s, %s added", folder,
                         task->base.is_full ? "all keyspaces" : "the leaderless keyspaces",
                         archive_time_text(task->base.time_ms, time),
                         size_text((int64_t)task->stored_size, size));
        if (archiver->failed_bases == 0) {
            report_backup(archiver);
        }
    }
}

void archiver_finish_job(struct archiver *archiver)
{
    struct archive_task task;
    if (archiver->job == NULL || !archive_job_finish(archiver->job, &task)) {
        return;
    }
    archiver->job = NULL;
    if (task.takes_base) {
        finish_base(archiver, &task);
        return;
    }
    archiver->bases = task.bases;
    archiver->has_announced_range &= task.bases != BASES_LOST;
    archiver->check_at_ms = clock_monotonic_ms() + CHECK_MS;
    if (task.next_pack > archiver->catalog->next_pack) {
        archiver->catalog->next_pack = task.next_pack;
    }
    if (!task.has_succeeded) {
        archiver->has_garbage = true;
        archiver->upkeep_at_ms = clock_monotonic_ms() + UPKEEP_RETRY_MS;
    }
}

static void start_task(struct archiver *archiver, const struct archive_task *task)
{
    archiver->was_upkeep_last = !task->takes_base;
    archiver->job = archive_job_start(archiver->request, archiver->writer.archive, task);
    if (archiver->job == NULL) {
        cluster_complain(archiver->client, "cannot start a thread");
        archiver->has_failed = true;
    }
}

static bool has_leaderless(const struct cluster_map *map)
{
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].engine == CLUSTER_ENGINE_LEADERLESS) {
            return true;
        }
    }
    return false;
}

static void start_base(struct archiver *archiver, bool is_full)
{
    struct catalog *catalog = archiver->catalog;
    const uint64_t number = catalog->next_base++; /* Committed first, so it is never used twice. */
    if (!archiver_commit(archiver)) {
        return;
    }
    const bool shares = catalog->base_count > 0 && has_leaderless(archiver->map);
    const struct archive_task task = {
        .takes_base = true,
        .base = {.number = number,
                 .span = catalog_last_span(catalog)->number,
                 .is_full = is_full,
                 .time_ms = cluster_time_ms(archiver),
                 .start = catalog->end},
        .previous_base = shares ? catalog->bases[catalog->base_count - 1].number : 0,
        .checks_previous = archiver->failed_bases > 0 || archiver->bases == BASES_LOST,
        .map_version = archiver->map->version};
    start_task(archiver, &task);
}

static void start_upkeep(struct archiver *archiver)
{
    start_task(archiver, &(struct archive_task){.deletes = archiver->has_garbage});
    archiver->has_garbage = false;
}

void archiver_start_first_job(struct archiver *archiver)
{
    archiver->check_at_ms = clock_monotonic_ms() + CHECK_MS;
    archiver->has_garbage = archiver->catalog->next_base > 1;
    const int result = catalog_expire(archiver->catalog, archiver->options.retain_ms)
                           ? archive_writer_commit(&archiver->writer)
                           : Q_OK;
    /* Without room for a catalog, the deletion comes first. The stored catalog still restores every
     * retained time, because it lacks nothing of this one. */
    if (archiver->has_garbage && (result == Q_OK || result == Q_ENOSPC)) {
        start_upkeep(archiver);
    }
}

static bool is_upkeep_due(const struct archiver *archiver, uint64_t now_ms)
{
    const struct catalog *catalog = archiver->catalog;
    const bool can_pack = catalog->next_pack < catalog->end.segment / ARCHIVE_PACK_SEGMENTS;
    return (archiver->has_garbage || can_pack || now_ms >= archiver->check_at_ms) &&
           now_ms >= archiver->upkeep_at_ms;
}

static enum schedule_need needed_base(const struct archiver *archiver)
{
    const struct schedule_input input = {
        .now_ms = cluster_time_ms(archiver),
        .cluster_size = archive_cluster_size(archiver->cuts.cluster),
        .has_leaderless = has_leaderless(archiver->map),
        .base_interval_ms = archiver->options.base_interval_ms,
        .leaderless_interval_ms = archiver->options.leaderless_interval_ms};
    return archiver->bases == BASES_LOST ? SCHEDULE_FULL_BASE
                                         : schedule_next_base(archiver->catalog, &input);
}

void archiver_start_job(struct archiver *archiver)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (archiver->job != NULL) {
        return;
    }
    /* While the watermark stands still, a shard may have no leader, and a base would fail. */
    const bool may_take_base =
        archiver->tracker != NULL && archiver->has_advanced && now_ms >= archiver->base_at_ms;
    const enum schedule_need need = may_take_base ? needed_base(archiver) : SCHEDULE_NOTHING;
    if (may_take_base && need == SCHEDULE_NOTHING) {
        report_backup(archiver);
    }
    /* They take turns: on a slow store, upkeep is due again by the time it ends. */
    const bool has_upkeep = is_upkeep_due(archiver, now_ms);
    if (need != SCHEDULE_NOTHING && (archiver->was_upkeep_last || !has_upkeep)) {
        start_base(archiver, need == SCHEDULE_FULL_BASE);
    } else if (has_upkeep && archiver_commit(archiver)) {
        start_upkeep(archiver);
    }
}
