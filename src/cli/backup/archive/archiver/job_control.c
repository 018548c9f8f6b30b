/* Starts the archiver's background jobs (job.h), and commits their results. Base backups and upkeep
 * alternate in one thread, and rereading runs in another. */
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/backup/archive/archiver/private.h"
#include "cli/backup/archive/archiver/schedule.h"
#include "cli/backup/archive/archiver/upkeep.h"
#include "cli/backup/archive/bases.h"
#include "cli/text/size_text.h"

/* An attempt at a base pauses the cluster's writes, so the wait doubles after each failure. */
#define BASE_RETRY_MS      UINT64_C(1000)
#define BASE_DOUBLINGS_MAX 8
#define UPKEEP_RETRY_MS    (UINT64_C(60) * 1000)
#define CHECK_MS           (UINT64_C(60) * 60 * 1000)
#define REPORT_MS          (UINT64_C(60) * 60 * 1000)
#define REREAD_RETRY_MS    (UINT64_C(10) * 60 * 1000)
#define ANNOUNCE_WAIT_MS   UINT64_C(10000)
#define HEALTH_MS          UINT64_C(500)
/* After this many failed bases in a row, following the logs no longer counts as progress. */
#define UNHEALTHY_BASES 3

/* Estimates the current cluster time. The watermark alone would be in the past while the archiver
 * catches up. */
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

/* Reports a complete backup to the nodes' metrics. This happens when a base has just been taken or
 * none is needed, so the nodes' backup alert fires while bases fail or hang. */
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
        cluster_error(archiver->client, "%s was not completed, and will be taken again", folder);
        delay_next_base(archiver);
        /* If garbage remains, deleting it may free enough space, so no base is dropped yet. */
        if (task->lacked_room && !archiver->has_garbage) {
            if (archiver_spare_bases(archiver) > 0) {
                archiver_drop_spare_bases(archiver);
            } else {
                archiver_explain_full_store(archiver);
            }
        }
        archiver->has_garbage = true;
        return;
    }
    if (task->base.time_ms > cluster_time_ms(archiver) + SCHEDULE_FUTURE_MS) {
        delay_next_base(archiver); /* A base in the future is useless, and the next may be too. */
    } else {
        archiver->failed_bases = 0;
    }
    if (task->base.is_full) {
        archiver->replaced_ms =
            archiver->bases == BASES_LOST ? task->base.time_ms : archiver->replaced_ms;
        archiver->bases = BASES_PRESENT;
        archiver->replay_ns -= archiver->replay_before_ns;
        if (archiver->reread != NULL) {
            archive_job_cancel(archiver->reread);
        }
    }
    catalog_add_base(archiver->catalog, &task->base);
    archiver->changed_at_ms = clock_monotonic_ms();
    archiver->uncommitted_base = task->base.number;
    if (archiver_commit(archiver)) {
        archiver->uncommitted_base = 0;
        cluster_error(archiver->client, "%s is complete: %s at %s, %s added", folder,
                      task->base.is_full ? "all keyspaces" : "the leaderless keyspaces",
                      archive_time_text(task->base.time_ms, time),
                      size_text((int64_t)task->stored_size, size));
        if (archiver->failed_bases == 0) {
            report_backup(archiver);
        }
    }
}

/* Returns 0 if the last span has no full base. */
static uint64_t last_full_base(const struct catalog *catalog)
{
    const struct catalog_base *full =
        catalog_base_at(catalog, catalog_last_span(catalog), UINT64_MAX, true);
    return full != NULL ? full->number : 0;
}

/* Records that the latest bases or their log are damaged. Only a new full base ends this state,
 * because upkeep only lists files and cannot see the damage that rereading has found. */
static void note_loss(struct archiver *archiver)
{
    const uint64_t base = last_full_base(archiver->catalog);
    archiver->bases = BASES_LOST;
    archiver->has_announced_range = false;
    archiver->is_retention_unsaved |= archiver->retention.damaged_base != base;
    archiver->retention.damaged_base = base;
}

static void finish_upkeep(struct archiver *archiver, const struct archive_task *task)
{
    if (task->bases == BASES_LOST) {
        note_loss(archiver);
    } else if (archiver->bases != BASES_LOST) {
        archiver->bases = task->bases;
    }
    archiver->check_at_ms = clock_monotonic_ms() + CHECK_MS;
    if (task->next_pack > archiver->catalog->next_pack) {
        archiver->catalog->next_pack = task->next_pack;
    }
    if (!task->has_succeeded) {
        archiver->has_garbage = true;
        archiver->upkeep_at_ms = clock_monotonic_ms() + UPKEEP_RETRY_MS;
    }
}

static void finish_reread(struct archiver *archiver, const struct archive_task *task)
{
    archiver->announce_at_ms = 0;
    if (task->base.number != last_full_base(archiver->catalog)) {
        return;
    }
    if (task->bases == BASES_LOST) {
        note_loss(archiver);
    } else if (task->bases == BASES_UNKNOWN) {
        const uint64_t retry_at_ms = clock_monotonic_ms() + REREAD_RETRY_MS;
        archiver->reread_at_ms =
            retry_at_ms < archiver->reread_at_ms ? retry_at_ms : archiver->reread_at_ms;
    } else if (task->replay_ns > task->known_replay_ns) {
        /* Add the cost of the log that was archived before this process started. */
        archiver->replay_ns += task->replay_ns - task->known_replay_ns;
        archiver->replay_before_ns += task->replay_ns - task->known_replay_ns;
    }
}

void archiver_finish_job(struct archiver *archiver)
{
    struct archive_task task;
    if (archiver->reread != NULL && archive_job_finish(archiver->reread, &task)) {
        archiver->reread = NULL;
        finish_reread(archiver, &task);
    }
    if (archiver->job == NULL || !archive_job_finish(archiver->job, &task)) {
        return;
    }
    archiver->job = NULL;
    if (task.kind == TASK_BASE) {
        finish_base(archiver, &task);
    } else {
        finish_upkeep(archiver, &task);
    }
}

static struct archive_job *start_thread(struct archiver *archiver, const struct archive_task *task)
{
    struct archive_job *job = archive_job_start(archiver->request, archiver->writer.archive, task);
    if (job == NULL) {
        cluster_error(archiver->client, "cannot start a thread");
        archiver->has_failed = true;
    }
    return job;
}

static void start_task(struct archiver *archiver, const struct archive_task *task)
{
    archiver->was_upkeep_last = task->kind == TASK_UPKEEP;
    archiver->job = start_thread(archiver, task);
}

static void start_reread(struct archiver *archiver)
{
    const struct archive_task task = {.kind = TASK_REREAD,
                                      .base.number = last_full_base(archiver->catalog),
                                      .rate = archiver->options.reread_rate,
                                      .known_replay_ns = archiver->replay_ns};
    archiver->reread_at_ms = clock_monotonic_ms() + archiver->options.reread_interval_ms;
    archiver->reread = start_thread(archiver, &task);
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
        .kind = TASK_BASE,
        .base = {.number = number,
                 .span = catalog_last_span(catalog)->number,
                 .is_full = is_full,
                 .time_ms = cluster_time_ms(archiver),
                 .start = catalog->end},
        .previous_base = shares ? catalog->bases[catalog->base_count - 1].number : 0,
        .checks_previous = archiver->failed_bases > 0 || archiver->bases == BASES_LOST,
        .map_version = archiver->map->version};
    archiver->replay_before_ns = archiver->replay_ns;
    start_task(archiver, &task);
}

static void start_upkeep(struct archiver *archiver)
{
    start_task(archiver,
               &(struct archive_task){.kind = TASK_UPKEEP, .deletes = archiver->has_garbage});
    archiver->has_garbage = false;
}

void archiver_start_first_job(struct archiver *archiver)
{
    const char *health_file = archiver->options.health_file;
    archiver->health.attempt_at_ms = clock_monotonic_ms();
    if ((health_file != NULL &&
         !archive_health_write(archiver->client, health_file, archiver->health, false)) ||
        !archiver_open_retention(archiver)) {
        archiver->has_failed = true;
        return;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    archiver->check_at_ms = now_ms + CHECK_MS;
    archiver->reread_at_ms = now_ms + archiver->options.reread_interval_ms;
    archiver->has_garbage = archiver->catalog->next_base > 1;
    if (archiver->has_garbage) {
        start_upkeep(archiver);
    }
    if (last_full_base(archiver->catalog) != 0) {
        archiver->announce_at_ms = now_ms + ANNOUNCE_WAIT_MS;
        start_reread(archiver);
    }
}

static bool is_upkeep_due(const struct archiver *archiver, uint64_t now_ms)
{
    const struct catalog *catalog = archiver->catalog;
    const bool can_pack = catalog->next_pack < catalog->end.segment / ARCHIVE_PACK_SEGMENTS;
    return (archiver->has_garbage || can_pack || now_ms >= archiver->check_at_ms) &&
           now_ms >= archiver->upkeep_at_ms;
}

static bool is_reread_due(const struct archiver *archiver, uint64_t now_ms)
{
    return archiver->reread == NULL && now_ms >= archiver->reread_at_ms &&
           archiver->bases != BASES_LOST && last_full_base(archiver->catalog) != 0;
}

static enum schedule_need needed_base(const struct archiver *archiver)
{
    const uint64_t interval_ms = archiver->options.base_interval_ms;
    const struct schedule_input input = {
        .now_ms = cluster_time_ms(archiver),
        .cluster_size = archive_cluster_size(archiver->snapshots.cluster),
        .has_leaderless = has_leaderless(archiver->map),
        .replay_ns = archiver->replay_ns,
        .replay_limit_ms = archiver->options.base_replay_ms,
        .base_interval_ms =
            interval_ms != 0 ? interval_ms : retention_base_interval_ms(&archiver->retention),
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
    /* While the watermark does not advance, a shard may have no leader, and a base would fail. */
    const bool may_take_base =
        archiver->tracker != NULL && archiver->has_advanced && now_ms >= archiver->base_at_ms;
    const enum schedule_need need = may_take_base ? needed_base(archiver) : SCHEDULE_NOTHING;
    if (may_take_base && need == SCHEDULE_NOTHING) {
        report_backup(archiver);
    }
    /* Bases and upkeep alternate: on a slow store, upkeep is due again by the time it ends. */
    const bool has_upkeep = is_upkeep_due(archiver, now_ms);
    if (need != SCHEDULE_NOTHING && (archiver->was_upkeep_last || !has_upkeep)) {
        start_base(archiver, need == SCHEDULE_FULL_BASE);
    } else if (has_upkeep && archiver_commit(archiver)) {
        start_upkeep(archiver);
    } else if (is_reread_due(archiver, now_ms) && archiver_commit(archiver)) {
        /* Never started during a base, which may need the log that it reads. */
        start_reread(archiver);
    }
}

/* Returns true once the running job has ended. A base is cancelled, because nothing may be deleted
 * while one is taken. */
static bool end_job(struct archiver *archiver)
{
    struct archive_task task;
    if (!archiver->was_upkeep_last) {
        archive_job_cancel(archiver->job);
    }
    if (!archive_job_finish(archiver->job, &task)) {
        return false;
    }
    archiver->job = NULL;
    if (task.kind == TASK_UPKEEP) {
        finish_upkeep(archiver, &task);
        return true;
    }
    task.has_succeeded = false;
    task.lacked_room = false; /* The caller frees space. */
    finish_base(archiver, &task);
    return true;
}

/* The stored catalog may still name objects that are deleted here, but every retained time stays
 * restorable. */
bool archiver_make_room(struct archiver *archiver, const atomic_bool *is_cancelled)
{
    struct archive *archive = archiver->writer.archive;
    const size_t count = archiver_spare_bases(archiver);
    const bool has_spare =
        count > 0 && archiver->catalog->bases[count].number != archiver->uncommitted_base;
    if (!has_spare && !archiver->has_garbage) {
        archiver_explain_full_store(archiver);
        return false;
    }
    const bool had_job = archiver->job != NULL;
    if (had_job && !end_job(archiver)) {
        return false;
    }
    if (had_job && archiver->was_upkeep_last) {
        return true;
    }
    /* A base that has filled the store needs more space than deleting its own files frees. */
    if (has_spare && (had_job || !archiver->has_garbage)) {
        archiver_drop_spare_bases(archiver);
    }
    if (clock_monotonic_ms() < archiver->room_at_ms) {
        return false;
    }
    if (archive_delete_log(archive, is_cancelled) != Q_OK ||
        archive_delete_bases(archive) != Q_OK) {
        cluster_error(archiver->client, "warning: cannot delete old objects: %s",
                      archive_error(archive));
        archiver->room_at_ms = clock_monotonic_ms() + UPKEEP_RETRY_MS;
        return false;
    }
    archiver->has_garbage = false;
    return true;
}

void archiver_report_health(struct archiver *archiver, bool has_progress)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (has_progress && archiver->failed_bases < UNHEALTHY_BASES) {
        archiver->health.progress_at_ms = now_ms;
    }
    if (archiver->options.health_file == NULL || archiver->has_failed ||
        now_ms < archiver->health.attempt_at_ms + HEALTH_MS) {
        return;
    }
    archiver->health.attempt_at_ms = now_ms;
    archiver->has_health_failed =
        !archive_health_write(archiver->client, archiver->options.health_file, archiver->health,
                              archiver->has_health_failed);
}

void archiver_clear_health(struct archiver *archiver)
{
    if (archiver->options.health_file != NULL) {
        /* If this fails, the recorded progress soon becomes too old anyway. */
        (void)archive_health_write(archiver->client, archiver->options.health_file,
                                   (struct archive_health){0}, true);
    }
}
