#include "cli/backup/archive/archiver/job.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/archive/archiver/reread.h"
#include "cli/backup/archive/archiver/upkeep.h"
#include "cli/backup/archive/base_files.h"
#include "cli/backup/archive/bases.h"
#include "cli/connect/locator.h"

#include <pthread.h>

struct archive_job {
    pthread_t thread;
    atomic_bool is_cancelled;
    atomic_bool is_done;
    /* The job's thread owns the remaining fields until `is_done` is set. */
    struct archive_task task;
    struct backup_request request;
    struct locator locator;
    struct archive archive; /* Has its own handle of the object store. */
};

static bool may_continue(void *context)
{
    const struct archive_job *job = context;
    return !job->is_cancelled;
}

static bool check_snapshot(void *context, const struct backup *backup)
{
    const struct archive_job *job = context;
    if ((uint64_t)cluster_number(backup->map, "version") < job->task.map_version) {
        cluster_error(&job->request.client, "%s has an old cluster map", job->locator.address);
        return false;
    }
    return may_continue(context);
}

static bool is_previous_intact(struct archive_job *job)
{
    json_t *known = json_object();
    const int result = base_files_verify(&job->archive, job->task.previous_base, known);
    if (result != Q_OK) {
        cluster_error(&job->request.client, "warning: %s; the next base shares nothing with it",
                      job->archive.error);
    }
    json_decref(known);
    return result == Q_OK;
}

/* Fills in the base's id, time and sizes from its manifest. The time is that of the shards, because
 * the archiver's clock may be wrong. */
static bool describe_base(struct archive_job *job)
{
    char error[ARCHIVE_ERROR_SIZE];
    struct catalog_base *base = &job->task.base;
    json_t *manifest = manifest_load(job->request.store, &base->id, error, sizeof error);
    if (manifest == NULL) {
        cluster_error(&job->request.client, "%s", error);
        return false;
    }
    json_t *entries = manifest_entries(manifest);
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        const uint64_t time_ms = (uint64_t)cluster_number(entry, "time_ms");
        base->time_ms = time_ms > base->time_ms ? time_ms : base->time_ms;
        base->rows_size +=
            cluster_truth(entry, "rows") ? (uint64_t)cluster_number(entry, "size") : 0;
    }
    base->cluster_size = archive_cluster_size(manifest);
    json_decref(entries);
    json_decref(manifest);
    return true;
}

/* Verifies the new base. A full base lets older ones expire, so even the files that it shares with
 * them are read. */
static bool verify_base(struct archive_job *job)
{
    const struct archive_task *task = &job->task;
    json_t *known = json_object();
    if (!task->base.is_full && task->previous_base != 0) {
        /* On failure, more files are read. */
        (void)base_files_stat(&job->archive, task->previous_base, known);
    }
    catalog_add_base(&job->archive.catalog, &task->base);
    const int result = base_files_verify(&job->archive, task->base.number, known);
    if (result != Q_OK) {
        cluster_error(&job->request.client, "%s", job->archive.error);
    }
    json_decref(known);
    return result == Q_OK;
}

static bool take_base(struct archive_job *job)
{
    struct archive_task *task = &job->task;
    struct backup_request *request = &job->request;
    char folder[ARCHIVE_FOLDER_SIZE];
    struct object_store *previous =
        object_store_at(job->archive.store, archive_base_folder(task->previous_base, folder));
    if (task->previous_base != 0 && (!task->checks_previous || is_previous_intact(job))) {
        request->since = object_store_location(previous);
    }
    request->store =
        object_store_at(job->archive.store, archive_base_folder(task->base.number, folder));
    struct backup_result result = {0};
    const bool is_taken = backup_take(request, &result) && describe_base(job) && verify_base(job);
    task->stored_size = result.stored;
    task->lacked_room = result.lacked_room;
    object_store_close(request->store);
    object_store_close(previous);
    return is_taken;
}

/* Checks that the latest bases' files and the log after them still exist. A bucket's expiry rule,
 * for example, may delete files that the catalog still covers. */
static int check_files(struct archive_job *job)
{
    struct archive *archive = &job->archive;
    const struct catalog_span *span = catalog_last_span(&archive->catalog);
    const struct catalog_base *full = catalog_base_at(&archive->catalog, span, UINT64_MAX, true);
    const struct catalog_base *last = catalog_base_at(&archive->catalog, span, UINT64_MAX, false);
    if (full == NULL || last == NULL) {
        return Q_OK;
    }
    json_t *known = json_object();
    int result = base_files_stat(archive, full->number, known);
    if (result == Q_OK && last != full) {
        result = base_files_stat(archive, last->number, known);
    }
    json_decref(known);
    return result == Q_OK ? archive_check_log(archive, &job->is_cancelled) : result;
}

static enum bases_state record_file_checks(const struct archive_job *job, int result)
{
    if (result == Q_OK) {
        return BASES_PRESENT;
    }
    const bool is_lost = result == Q_ENOTFOUND || result == Q_ECORRUPT || result == Q_EGONE;
    cluster_error(&job->request.client, "warning: %s; %s", job->archive.error,
                  is_lost ? "the times that need it cannot be restored, and a new base is taken"
                          : "the archive will be checked again");
    return is_lost ? BASES_LOST : BASES_UNKNOWN;
}

static bool do_upkeep(struct archive_job *job)
{
    const struct cluster_client *client = &job->request.client;
    struct archive *archive = &job->archive;
    const bool is_deleted =
        !job->task.deletes || (archive_delete_log(archive, &job->is_cancelled) == Q_OK &&
                               archive_delete_bases(archive) == Q_OK);
    if (!is_deleted) {
        cluster_error(client, "warning: cannot delete old objects: %s", archive->error);
    }
    const int packed = archive_pack_segments(archive, &job->is_cancelled);
    if (packed != Q_OK && packed != Q_EGONE) {
        cluster_error(client, "warning: cannot pack segments: %s", archive->error);
    }
    job->task.next_pack = archive->catalog.next_pack;
    job->task.bases = record_file_checks(job, packed == Q_EGONE ? packed : check_files(job));
    return is_deleted && packed == Q_OK && job->task.bases != BASES_UNKNOWN;
}

static bool reread(struct archive_job *job)
{
    const int result =
        archive_reread(&job->archive, job->task.rate, &job->is_cancelled, &job->task.replay_ns);
    /* After a cancellation, the files may have expired. */
    job->task.bases = job->is_cancelled ? BASES_UNKNOWN : record_file_checks(job, result);
    return result == Q_OK;
}

static void *run_job(void *context)
{
    struct archive_job *job = context;
    switch (job->task.kind) {
    case TASK_BASE: job->task.has_succeeded = take_base(job); break;
    case TASK_UPKEEP: job->task.has_succeeded = do_upkeep(job); break;
    case TASK_REREAD: job->task.has_succeeded = reread(job); break;
    }
    job->is_done = true;
    return NULL;
}

static void free_job(struct archive_job *job)
{
    object_store_close(job->archive.store);
    catalog_deinit(&job->archive.catalog);
    heap_free(job);
}

struct archive_job *archive_job_start(const struct backup_request *request,
                                      const struct archive *archive,
                                      const struct archive_task *task)
{
    struct archive_job *job = heap_alloc(sizeof *job);
    job->task = *task;
    job->locator = *request->client.locator;
    job->archive.store = object_store_at(archive->store, "");
    catalog_copy(&job->archive.catalog, &archive->catalog);
    job->request =
        (struct backup_request){.client = request->client,
                                .storage = request->storage,
                                .skips_users = true, /* The rows of group 0 include the users. */
                                .may_refer = true,
                                .takes_rows = task->base.is_full,
                                .only_leaderless = !task->base.is_full,
                                .on_cut = check_snapshot,
                                .on_progress = may_continue,
                                .context = job};
    job->request.client.locator = &job->locator;
    job->request.client.http = job->locator.address;
    if (pthread_create(&job->thread, NULL, run_job, job) != 0) {
        free_job(job);
        return NULL;
    }
    return job;
}

void archive_job_cancel(struct archive_job *job)
{
    job->is_cancelled = true;
}

bool archive_job_finish(struct archive_job *job, struct archive_task *out_task)
{
    if (!job->is_done) {
        return false;
    }
    (void)pthread_join(job->thread, NULL); /* Cannot fail: the thread is joinable. */
    *out_task = job->task;
    free_job(job);
    return true;
}

uint64_t archive_cluster_size(const json_t *cluster)
{
    const json_t *keyspaces = json_object_get(cluster, "keyspaces");
    uint64_t size = 0;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (cluster_field_is(keyspace, "engine", "raft")) {
            size += (uint64_t)cluster_number(json_object_get(cluster, "keyspace_sizes"),
                                             cluster_text(keyspace, "name"));
        }
    }
    return size;
}
