#include "cli/backup/archive/archiver/archiver.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/backup/archive/archiver/private.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>

/* The interval between rounds of requests, and between commits. */
#define ROUND_MS 1000
/* The minimum interval between commits for an idle cluster, which only advance the watermark. */
#define IDLE_COMMIT_MS 3000
#define HOLD_MS        2000
#define STALL_MS       10000
/* When stopping, the time allowed for background jobs to end, and again for reading the rest of the
 * logs. */
#define STOP_MS  5000
#define SLICE_MS 50
/* The interval between the last readings, while they wait for the slowest node's clock. */
#define CONFIRM_EVERY_MS 5

static atomic_bool is_stopping;

static void on_signal(int number)
{
    (void)number;
    is_stopping = true;
}

/* A second signal ends the process at once. */
static void watch_signals(void)
{
    const struct sigaction action = {.sa_handler = on_signal,
                                     .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};
    (void)sigaction(SIGTERM, &action, NULL); /* The arguments are valid. */
    (void)sigaction(SIGINT, &action, NULL);
}

static void sleep_until(uint64_t at_ms)
{
    while (!is_stopping && clock_monotonic_ms() < at_ms) {
        (void)poll(NULL, 0, SLICE_MS);
    }
}

bool archiver_store(struct archiver *archiver, int (*call)(struct archive_writer *writer))
{
    int last = Q_OK;
    while (!archiver->has_failed) {
        const int result = call(&archiver->writer);
        if (result == Q_OK && last != Q_OK) {
            cluster_error(archiver->client, "the archive can be written again");
        }
        if (result == Q_OK) {
            return true;
        }
        archiver->has_failed = result == Q_ELOCKED || is_stopping;
        if (result != last || archiver->has_failed) {
            cluster_error(archiver->client, "%s%s", archive_error(archiver->writer.archive),
                          archiver->has_failed ? "" : "; trying again");
        }
        last = result;
        archiver_report_health(archiver, false);
        if (result != Q_ENOSPC || archiver->has_failed ||
            !archiver_make_room(archiver, &is_stopping)) {
            sleep_until(clock_monotonic_ms() + ROUND_MS);
        }
    }
    return false;
}

/* Tells the nodes how far the archive is committed, so that they retain their logs from there on.
 * Returns false if no node was reached. */
static bool hold_log(struct archiver *archiver)
{
    const int result = log_client_hold(&archiver->log, buf_bytes(&archiver->catalog->positions),
                                       catalog_latest_ms(archiver->catalog));
    archiver->has_failed |= result == Q_EINVAL;
    archiver->hold_at_ms = clock_monotonic_ms() + HOLD_MS;
    return result == Q_OK;
}

static void note_progress(struct archiver *archiver, bool is_answered)
{
    const uint64_t now_ms = clock_monotonic_ms();
    archiver->advanced_at_ms = archiver->has_advanced ? now_ms : archiver->advanced_at_ms;
    const bool is_stalled = now_ms > archiver->advanced_at_ms + STALL_MS;
    if (is_stalled == archiver->is_stalled) {
        return;
    }
    archiver->is_stalled = is_stalled;
    if (!is_stalled) {
        cluster_error(archiver->client, "the archive advances again");
    } else if (!is_answered) {
        const char *cause = archiver->log.error;
        cluster_error(archiver->client, "warning: no node of the cluster answers%s%s; trying again",
                      cause[0] != '\0' ? ": " : "", cause);
    } else {
        cluster_error(archiver->client, "warning: the archive waits for shard %u, which %s",
                      log_tracker_slowest(archiver->tracker),
                      log_tracker_has_more(archiver->tracker)
                          ? "has more entries to be read"
                          : "has no leader that answers: see `quorate doctor`");
    }
}

/* Goes on with the cluster that a recovery has made. Its logs do not continue the archived ones, so
 * a new span begins. The catalog names the new cluster only once its old positions are gone. */
static void follow_recovery(struct archiver *archiver)
{
    char reason[CATALOG_REASON_SIZE];
    (void)snprintf(reason, sizeof reason, "cluster %016" PRIx64 " was recovered as %016" PRIx64,
                   archiver->catalog->cluster_id, archiver->log.successor);
    archiver_record_gap(archiver, reason);
    archiver->catalog->cluster_id = archiver->log.successor;
    archiver->log.successor = 0;
    archiver->base_at_ms = 0;
}

/* Sends one round of requests for log entries. Returns true if the nodes have more. */
static bool read_logs(struct archiver *archiver)
{
    archiver->has_advanced = false;
    if (archiver->log.successor != 0) {
        follow_recovery(archiver);
    }
    if (archiver->tracker == NULL && hold_log(archiver)) {
        archiver_start_tracker(archiver);
    }
    if (archiver->tracker == NULL) {
        note_progress(archiver, false);
        return false;
    }
    const uint64_t before_ms = log_tracker_complete_ms(archiver->tracker);
    const int result = log_client_poll(&archiver->log, archiver->tracker);
    archiver->has_failed |= result == Q_EINVAL;
    if (log_tracker_is_outdated(archiver->tracker)) {
        cluster_error(archiver->client, "%s: upgrade it while the nodes hold their log",
                      log_tracker_gap(archiver->tracker));
        archiver->has_failed = true;
        return false;
    }
    if (log_tracker_gap(archiver->tracker) != NULL) {
        archiver_record_gap(archiver, log_tracker_gap(archiver->tracker));
        return false;
    }
    if (archiver_check_time(archiver)) {
        return false;
    }
    archiver->has_advanced = log_tracker_complete_ms(archiver->tracker) != before_ms;
    note_progress(archiver, result == Q_OK);
    return result == Q_OK && log_tracker_has_more(archiver->tracker);
}

/* Returns the minimum time between commits. On S3 it grows to a quarter of the time for which the
 * cluster has been idle, which stays under 10,000 PUTs a day. */
static uint64_t idle_interval_ms(const struct archiver *archiver)
{
    const uint64_t idle_ms = minus_u64(archiver->committed_at_ms, archiver->changed_at_ms);
    if (idle_ms <= IDLE_COMMIT_MS) {
        return 0;
    }
    const bool saves_requests = !object_store_is_directory(archiver->writer.archive->store);
    return saves_requests ? min_u64(max_u64(idle_ms / 4, IDLE_COMMIT_MS), ARCHIVE_IDLE_MS_MAX)
                          : IDLE_COMMIT_MS;
}

static bool is_commit_due(const struct archiver *archiver, bool has_more)
{
    const uint64_t now_ms = clock_monotonic_ms();
    const uint64_t interval_ms = has_more ? ROUND_MS : idle_interval_ms(archiver);
    return now_ms >= archiver->committed_at_ms + interval_ms;
}

static void announce_range(struct archiver *archiver)
{
    struct catalog_range range;
    if (!archiver->has_announced_range && archiver->has_advanced &&
        archiver->bases == BASES_PRESENT && clock_monotonic_ms() >= archiver->announce_at_ms &&
        catalog_range_of(archiver->catalog, catalog_last_span(archiver->catalog), &range)) {
        char time[ARCHIVE_TIME_SIZE];
        const uint64_t from_ms =
            range.from_ms > archiver->replaced_ms ? range.from_ms : archiver->replaced_ms;
        archiver->has_announced_range = true;
        cluster_error(archiver->client, "following: any time from %s on can be restored",
                      archive_time_text(from_ms, time));
    }
}

static void follow_logs(struct archiver *archiver)
{
    while (!is_stopping && !archiver->has_failed) {
        const uint64_t next_at_ms = clock_monotonic_ms() + ROUND_MS;
        const bool has_more = read_logs(archiver);
        archiver_finish_job(archiver);
        if (is_commit_due(archiver, has_more) && archiver_commit(archiver)) {
            announce_range(archiver);
        }
        if (archiver->has_failed) {
            return;
        }
        if (clock_monotonic_ms() >= archiver->hold_at_ms) {
            (void)hold_log(archiver); /* On failure, the next report replaces this one. */
        }
        if (archiver->has_new_map && archiver->has_advanced) {
            archiver->has_new_map = false;
            cluster_learn_members(archiver->client); /* Over time, every node may be replaced. */
        }
        archiver_start_job(archiver);
        archiver_save_retention(archiver, false);
        archiver_report_health(archiver, archiver->has_advanced || has_more);
        sleep_until(has_more ? 0 : next_at_ms);
    }
}

/* Returns whether every shard's log was read to its end before `end_ms`. */
static bool read_to_end(struct archiver *archiver, uint64_t end_ms)
{
    bool has_more = true;
    bool has_advanced = false;
    while (has_more && !archiver->has_failed && clock_monotonic_ms() < end_ms) {
        has_more = read_logs(archiver);
        has_advanced |= archiver->has_advanced;
    }
    return !has_more && has_advanced;
}

/* Reads on until the watermark has passed the reading of the last write, which tells a restore that
 * the logs end at one moment. Returns false if another write comes first, or `end_ms`. */
static bool confirm_end(struct archiver *archiver, uint64_t end_ms)
{
    const uint64_t write_count = archiver->write_count;
    while (!archiver->has_failed && archiver->tracker != NULL &&
           archiver->write_count == write_count) {
        if (log_tracker_complete_ms(archiver->tracker) > archiver->write_read_ms) {
            return true;
        }
        (void)poll(NULL, 0, CONFIRM_EVERY_MS);
        if (!read_to_end(archiver, end_ms)) {
            break;
        }
    }
    return false;
}

/* Reads the rest of the logs, in a write pause if they still grow. Returns NULL if they end at one
 * moment, and otherwise why not. A restore then cuts them by time, at the last watermark. */
static const char *read_to_one_moment(struct archiver *archiver)
{
    uint64_t end_ms = clock_monotonic_ms() + STOP_MS;
    /* The pause would stall the other shards while it waits for one that does not answer. */
    if (!read_to_end(archiver, end_ms)) {
        return "some logs could not be read to their ends";
    }
    if (confirm_end(archiver, end_ms) || archiver->map->shard_count < 2) {
        return NULL;
    }
    struct remote_snapshot_pause pause;
    if (archiver->has_failed ||
        remote_snapshot_pause_begin(&archiver->snapshots, 0, 1, &pause) != Q_OK) {
        return "the writers could not be paused";
    }
    end_ms = clock_monotonic_ms() + STOP_MS;
    const bool is_even = read_to_end(archiver, end_ms) && confirm_end(archiver, end_ms);
    (void)remote_snapshot_pause_end(&archiver->snapshots, &pause); /* confirm_end has checked. */
    return is_even ? NULL : "the logs grew during the write pause";
}

/* Archives what was written before the signal, as far as the nodes serve it in time. */
static void stop(struct archiver *archiver)
{
    if (archiver->job != NULL) {
        archive_job_cancel(archiver->job);
    }
    if (archiver->reread != NULL) {
        archive_job_cancel(archiver->reread);
    }
    for (const uint64_t end_ms = clock_monotonic_ms() + STOP_MS;
         (archiver->job != NULL || archiver->reread != NULL) && clock_monotonic_ms() < end_ms;) {
        (void)poll(NULL, 0, SLICE_MS);
        archiver_finish_job(archiver);
    }
    const char *uneven = read_to_one_moment(archiver);
    char time[ARCHIVE_TIME_SIZE];
    if (!archiver_commit(archiver)) {
        if (archiver->committed_ms != 0) {
            cluster_error(archiver->client, "giving up: this archiver has reached %s",
                          archive_time_text(archiver->committed_ms, time));
        }
        return;
    }
    archiver_store_catalog(archiver, true);
    (void)hold_log(archiver); /* On failure, the nodes retain a little more log. */
    archiver_save_retention(archiver, true);
    if (archiver->committed_ms == 0) {
        cluster_error(archiver->client, "stopped: no time can be restored yet");
        return;
    }
    if (uneven != NULL) {
        cluster_error(archiver->client,
                      "warning: %s, so the shards may end at different moments. A restore leaves "
                      "out the writes after the last time that all have reached",
                      uneven);
    }
    cluster_error(archiver->client, "stopped: the last time that can be restored is %s",
                  archive_time_text(archiver->committed_ms, time));
}

/* Prints an error and returns false on failure. The caller closes the archiver in either case. */
static bool open_archiver(struct archiver *archiver,
                          const struct backup_request *request,
                          struct object_store *store)
{
    *archiver = (struct archiver){.request = request, .client = &request->client};
    if (!snapshot_client_init(&archiver->snapshots, archiver->client)) {
        return false;
    }
    cluster_learn_members(archiver->client);
    char error[ARCHIVE_ERROR_SIZE];
    const char *id = cluster_text(archiver->snapshots.cluster, "cluster");
    uint64_t cluster_id = 0;
    if (!manifest_read_hex(id, &cluster_id) || cluster_id == 0) {
        cluster_error(archiver->client, "%s is not in a cluster yet", archiver->client->http);
        return false;
    }
    archiver->log = (struct log_client){.snapshots = &archiver->snapshots, .name = archiver->name};
    if (log_client_check_right(&archiver->log) == Q_EINVAL) {
        return false;
    }
    json_t *status = cluster_fetch_members(archiver->client, NULL);
    const bool is_open = archive_writer_open(&archiver->writer, store, cluster_id, status, error);
    json_decref(status);
    if (!is_open) {
        cluster_error(archiver->client, "%s", error);
        return false;
    }
    archiver->catalog = &archiver->writer.archive->catalog;
    if (archiver->catalog->cluster_id != cluster_id && archiver->log.successor == 0) {
        archiver->log.successor = cluster_id;
    }
    if (archive_end_warning(archiver->writer.archive) != NULL) {
        cluster_error(archiver->client, "warning: %s; continuing from what is there",
                      archive_end_warning(archiver->writer.archive));
    }
    if (!object_store_creates_atomically(store)) {
        cluster_error(archiver->client,
                      "warning: the server of %s has no conditional writes, so only a lease "
                      "keeps two archivers apart",
                      object_store_location(store));
    }
    (void)snprintf(archiver->name, sizeof archiver->name, "%016" PRIx64,
                   archiver->catalog->archive_id);
    return true;
}

static void close_archiver(struct archiver *archiver)
{
    log_tracker_free(archiver->tracker);
    heap_free(archiver->map);
    buf_deinit(&archiver->flushes);
    event_names_deinit(&archiver->names);
    heap_free(archiver->arguments);
    archive_writer_close(&archiver->writer);
    snapshot_client_deinit(&archiver->snapshots);
}

enum cli_exit archiver_run(const struct backup_request *request,
                           struct object_store *store,
                           const struct archiver_options *options)
{
    struct archiver archiver;
    if (!open_archiver(&archiver, request, store)) {
        close_archiver(&archiver);
        return CLI_ERROR;
    }
    archiver.options = *options;
    archiver.map = heap_alloc(sizeof *archiver.map);
    archiver.arguments = heap_alloc_raw(REQUEST_ARGS_MAX * sizeof *archiver.arguments);
    archiver.advanced_at_ms = clock_monotonic_ms();
    archiver.changed_at_ms = archiver.advanced_at_ms;
    archiver.cataloged_at_ms = archiver.advanced_at_ms;
    watch_signals();
    cluster_error(archiver.client, "%s archive %s in %s",
                  archiver.catalog->base_count > 0 ? "resuming" : "taking the first base of",
                  archiver.name, object_store_location(store));
    archiver_start_first_job(&archiver);
    follow_logs(&archiver);
    stop(&archiver);
    const enum cli_exit code = archiver.has_failed ? CLI_ERROR : CLI_OK;
    archiver_clear_health(&archiver);
    if (archiver.job != NULL || archiver.reread != NULL) {
        /* A job's thread still waits for an answer, and uses what exit() would free. */
        _Exit((int)code);
    }
    close_archiver(&archiver);
    return code;
}
