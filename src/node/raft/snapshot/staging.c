#include "node/raft/snapshot/staging.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/raft/snapshot/snapshot_private.h"
#include "store/ingester.h"

#include <stdio.h>

/* Enough for over 100 TB in parts of 64 MiB. */
#define PROGRESS_SIZE_MAX ((size_t)64 * 1024 * 1024)
/* Format 1 has no hashes. */
#define PROGRESS_FORMAT 2
/* A job verifies parts of about this size in all, because a node that stops must wait for it. */
#define VERIFY_SIZE ((uint64_t)16 * 1024 * 1024)
/* After this many damaged parts a stream fails, so that its sender backs off and reports it. */
#define REWINDS_MAX 3
/* A job takes about this many bytes of rows, so that the buffer empties in steps. */
#define JOB_SIZE ((size_t)2 * 1024 * 1024)
/* A job for each chunk would cost more than its rows, so chunks wait for this size or time. */
#define GATHER_SIZE ((size_t)1024 * 1024)
#define GATHER_MS   50

static const char MAGIC[] = "QUORSNP4";
static const struct whole_file PROGRESS_FILE = {INGEST_DIRECTORY "/progress",
                                                INGEST_DIRECTORY "/new", MAGIC, PROGRESS_FORMAT,
                                                PROGRESS_SIZE_MAX};
static const struct whole_file INGEST_FILE = {INGEST_DIRECTORY "/ingest", INGEST_DIRECTORY "/new",
                                              MAGIC, 1, SNAPSHOT_PROGRESS_SIZE};

struct queued_chunk {
    struct list link;
    struct snapshot_progress after;
    enum snapshot_data_kind kind;
    uint32_t rows_size;
    size_t size;
    uint8_t packed[];
};

/* Only the worker touches this while a job runs. */
struct staging_job {
    struct files *files;
    struct ingester *ingester;
    struct list chunks; /* Owned. */
    struct snapshot_parts parts;
    uint32_t verified_count; /* The parts from this one on are still to be verified. */
    uint32_t rewind_count;
    int damage; /* Why the last job has rewound `parts`; Q_OK = it has not. */
    bool has_open_part;
    bool is_committed; /* INGEST_FILE may exist. */
};

struct staging {
    struct node_context *ctx;
    struct ingester *ingester; /* Owned if the engine has none. */
    struct staging_job job;
    struct staging_status status;
    struct list queue;    /* Owned: chunks that no job has yet. */
    uint64_t write_at_ms; /* When `queue` is due. */
    bool is_running;
    bool wants_reset;
};

/* ---- files ---- */

/* Writes PROGRESS_FILE or INGEST_FILE durably. */
static int store_record(const struct staging_job *job, const struct whole_file *kind)
{
    struct buf body = {0};
    if (kind == &PROGRESS_FILE) {
        snapshot_parts_append(&body, &job->parts);
    } else {
        snapshot_progress_append(&body, &job->parts.end);
    }
    const int err = whole_file_store(kind, job->files, buf_bytes(&body));
    buf_deinit(&body);
    return err == Q_OK ? job->files->sync_directory(job->files->context, INGEST_DIRECTORY) : err;
}

static int load_ingest(struct files *files, struct snapshot_progress *out_end)
{
    struct buf body = {0};
    const int err = whole_file_load(&INGEST_FILE, files, &body);
    struct reader r = reader_of(buf_bytes(&body));
    *out_end = snapshot_progress_read(&r);
    const bool is_valid = reader_is_done(&r) && out_end->part_count > 0;
    buf_deinit(&body);
    return err == Q_OK && !is_valid ? Q_ECORRUPT : err;
}

/* Q_ENOTFOUND also for a record of an earlier format, whose parts cannot be verified. */
static int load_parts(struct staging_job *job)
{
    struct buf body = {0};
    snapshot_parts_clear(&job->parts);
    int err = whole_file_load(&PROGRESS_FILE, job->files, &body);
    if (err == Q_ESTALE) {
        err = Q_ENOTFOUND;
    } else if (err == Q_OK && !snapshot_parts_read(buf_bytes(&body), &job->parts)) {
        err = Q_ECORRUPT;
    }
    buf_deinit(&body);
    return err;
}

static int remove_file(const struct files *files, const char *path)
{
    const int err = files->remove(files->context, path);
    return err == Q_ENOTFOUND ? Q_OK : err;
}

static void remove_if_part(void *context, const char *name)
{
    char path[INGEST_PATH_SIZE];
    if (strncmp(name, INGEST_PART_PREFIX, sizeof INGEST_PART_PREFIX - 1) == 0 &&
        snprintf(path, sizeof path, INGEST_DIRECTORY "/%s", name) < (int)sizeof path) {
        (void)remove_file(context, path); /* The next reset tries again. */
    }
}

static void note_any_file(void *context, const char *name)
{
    (void)name;
    *(bool *)context = true;
}

/* ---- jobs ---- */

/* The progress and ingest files are removed first and durably, so that neither can describe the
 * parts of another stream. */
static int run_reset(void *argument)
{
    struct staging_job *job = argument;
    struct files *files = job->files;
    job->ingester->abandon_part(job->ingester);
    job->has_open_part = false;
    job->is_committed = false;
    job->verified_count = 0;
    job->rewind_count = 0;
    job->damage = Q_OK;
    snapshot_parts_clear(&job->parts);
    int err = files->make_directory(files->context, INGEST_DIRECTORY);
    err = err == Q_OK ? remove_file(files, INGEST_FILE.path) : err;
    err = err == Q_OK ? remove_file(files, PROGRESS_FILE.path) : err;
    err = err == Q_OK ? remove_file(files, PROGRESS_FILE.path_new) : err;
    err = err == Q_OK ? files->sync_directory(files->context, INGEST_DIRECTORY) : err;
    return err == Q_OK ? files->list(files->context, INGEST_DIRECTORY, remove_if_part, files) : err;
}

static int write_rows(struct staging_job *job, group_id group, struct bytes rows)
{
    struct ingester *ingester = job->ingester;
    int err = job->has_open_part ? Q_OK : ingester->begin_part(ingester, job->parts.end.part_count);
    job->has_open_part = true;
    struct reader r = reader_of(rows);
    while (err == Q_OK && reader_left(&r) > 0) {
        struct storage_key key;
        struct bytes value;
        err = snapshot_row_read(&r, group, &key, &value)
                  ? ingester->put(ingester, storage_key_bytes(&key), value)
                  : Q_ECORRUPT;
    }
    return err;
}

static int end_part(struct staging_job *job, const struct queued_chunk *chunk)
{
    job->has_open_part = false;
    int err = job->ingester->end_part(job->ingester);
    if (err == Q_OK) {
        err = job->files->sync_directory(job->files->context, INGEST_DIRECTORY);
    }
    uint64_t hash = 0;
    err = err == Q_OK ? snapshot_part_hash(job->files, job->parts.end.part_count, &hash) : err;
    if (err != Q_OK) {
        return err;
    }
    snapshot_parts_add(&job->parts, &chunk->after, hash);
    job->parts.is_complete = chunk->kind == SNAPSHOT_DATA_LAST;
    job->verified_count = job->parts.is_complete ? 0 : job->parts.end.part_count;
    return store_record(job, &PROGRESS_FILE);
}

/* Verifies the next parts, and commits the snapshot after its last one. */
static int run_verify(void *argument)
{
    struct staging_job *job = argument;
    struct snapshot_parts *parts = &job->parts;
    const uint64_t until = parts->items[job->verified_count].size + VERIFY_SIZE;
    for (; job->verified_count < parts->end.part_count; job->verified_count++) {
        if (parts->items[job->verified_count].size >= until) {
            return Q_OK;
        }
        job->damage = snapshot_part_verify(job->files, parts, job->verified_count);
        if (job->damage != Q_OK) {
            snapshot_parts_rewind(parts, job->verified_count);
            return ++job->rewind_count > REWINDS_MAX ? job->damage
                                                     : store_record(job, &PROGRESS_FILE);
        }
    }
    job->is_committed = parts->is_complete;
    return job->is_committed ? store_record(job, &INGEST_FILE) : Q_OK;
}

static int run_write(void *argument)
{
    struct staging_job *job = argument;
    struct buf rows = {0};
    int err = Q_OK;
    for (struct list *at = job->chunks.next; at != &job->chunks && err == Q_OK; at = at->next) {
        const struct queued_chunk *chunk = LIST_ITEM(at, struct queued_chunk, link);
        err = snapshot_unpack(bytes_of(chunk->packed, chunk->size), chunk->rows_size, &rows)
                  ? write_rows(job, chunk->after.group, buf_bytes(&rows))
                  : Q_ECORRUPT;
        if (err == Q_OK && chunk->kind != SNAPSHOT_DATA_CHUNK) {
            err = end_part(job, chunk);
        }
    }
    buf_deinit(&rows);
    return err;
}

static int run_ingest(void *argument)
{
    struct staging_job *job = argument;
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, job->parts.end.group, SPACE_META);
    storage_key_space(&to, job->parts.end.group, SPACE_END);
    return job->ingester->ingest(job->ingester, storage_key_bytes(&from), storage_key_bytes(&to),
                                 job->parts.end.part_count);
}

/* ---- the node's thread ---- */

static int clear_rows(struct staging *staging, bool wait)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, staging->job.parts.end.group, SPACE_META);
    storage_key_space(&to, staging->job.parts.end.group, SPACE_END);
    return staging->ingester->clear(staging->ingester, storage_key_bytes(&from),
                                    storage_key_bytes(&to), wait);
}

static void free_chunks(struct staging *staging, struct list *chunks)
{
    struct list *next = NULL;
    for (struct list *at = chunks->next; at != chunks; at = next) {
        struct queued_chunk *chunk = LIST_ITEM(at, struct queued_chunk, link);
        next = at->next;
        staging->status.queued_size -= chunk->size;
        heap_free(chunk);
    }
    list_init(chunks);
}

static void start_job(struct staging *staging, int (*run)(void *argument))
{
    const struct flusher *worker = &staging->ingester->worker;
    staging->is_running = true;
    worker->start(worker->context, run, &staging->job);
}

static void start_write(struct staging *staging)
{
    for (size_t size = 0; size < JOB_SIZE && !list_is_empty(&staging->queue);) {
        struct list *link = staging->queue.next;
        size += LIST_ITEM(link, struct queued_chunk, link)->rows_size;
        list_remove(link);
        list_append(&staging->job.chunks, link);
    }
    start_job(staging, run_write);
}

static void finish_job(struct staging *staging, enum flusher_need need)
{
    const struct flusher *worker = &staging->ingester->worker;
    struct staging_status *status = &staging->status;
    int result = Q_OK;
    if (!staging->is_running || !worker->finish(worker->context, need, &result)) {
        return;
    }
    staging->is_running = false;
    free_chunks(staging, &staging->job.chunks);
    if (staging->wants_reset) {
        return; /* The job was for a stream that has been discarded. */
    }
    status->failure = result;
    if (status->phase == STAGING_INGESTING) {
        staging->ingester->reopen(staging->ingester);
        status->phase = STAGING_INGESTED;
    } else if (staging->job.is_committed) {
        status->phase = STAGING_CLEARING;
    }
}

static void note_damaged_part(group_id group, uint32_t number, int err)
{
    char path[INGEST_PATH_SIZE];
    (void)snprintf(path, sizeof path, INGEST_PART_PATH, number);
    snapshot_note_damage(group, path, err);
}

/* ---- startup ---- */

/* Verifies all parts. Returns Q_ENOTFOUND if the parts have no hashes. */
static int verify_committed(struct staging_job *job, const struct snapshot_progress *end)
{
    int err = load_parts(job);
    if (err == Q_OK && (!job->parts.is_complete || job->parts.end.index != end->index)) {
        return Q_ECORRUPT;
    }
    for (uint32_t i = 0; err == Q_OK && i < job->parts.end.part_count; i++) {
        if (job->ingester->restore_part != NULL) {
            err = job->ingester->restore_part(job->ingester, i);
        }
        err = err == Q_OK ? snapshot_part_verify(job->files, &job->parts, i) : err;
    }
    return err;
}

/* Installs the parts that INGEST_FILE describes, unless the engine has them already. Q_ENOTFOUND:
 * they could not be verified, so that file was removed and the old state stays. */
static int redo_install(struct staging *staging, const struct snapshot_progress *end)
{
    struct node_context *ctx = staging->ctx;
    bool is_newer = false;
    int err = snapshot_prepare_redo(ctx, end->group, end->index, &is_newer);
    if (err != Q_OK || !is_newer) {
        return err;
    }
    err = verify_committed(&staging->job, end);
    if ((err == Q_ECORRUPT || err == Q_ENOTFOUND) && snapshot_may_abandon(ctx, end->group)) {
        err = remove_file(ctx->files, INGEST_FILE.path);
        err = err == Q_OK ? snapshot_sync_names(ctx) : err;
        return err == Q_OK ? Q_ENOTFOUND : err;
    }
    if (err != Q_OK && err != Q_ENOTFOUND) {
        return err;
    }
    staging->job.parts.end = *end;
    err = clear_rows(staging, true);
    err = err == Q_OK ? run_ingest(&staging->job) : err;
    staging->ingester->reopen(staging->ingester);
    return err == Q_OK ? ctx->engine->ops->flush(ctx->engine, true) : err;
}

struct staging *staging_new(struct node_context *ctx)
{
    struct staging *staging = heap_alloc(sizeof *staging);
    staging->ctx = ctx;
    staging->ingester = ctx->engine->ingester != NULL
                            ? ctx->engine->ingester
                            : memory_ingester_new(ctx->engine, ctx->files);
    staging->job.files = ctx->files;
    staging->job.ingester = staging->ingester;
    list_init(&staging->job.chunks);
    list_init(&staging->queue);
    return staging;
}

void staging_free(struct staging *staging)
{
    struct ingester *ingester = staging->ingester;
    finish_job(staging, FLUSHER_NOW);
    free_chunks(staging, &staging->queue);
    ingester->abandon_part(ingester);
    if (staging->status.phase == STAGING_CLEARING) {
        ingester->reopen(ingester);
    }
    if (ingester != staging->ctx->engine->ingester) {
        ingester->destroy(ingester);
    }
    snapshot_parts_clear(&staging->job.parts);
    heap_free(staging);
}

int staging_recover(struct staging *staging, struct snapshot_progress *out_progress)
{
    struct staging_job *job = &staging->job;
    struct files *files = job->files;
    *out_progress = (struct snapshot_progress){0};
    struct snapshot_progress end;
    int err = load_ingest(files, &end);
    err = err == Q_OK ? redo_install(staging, &end) : err;
    if (err != Q_ENOTFOUND) {
        return err == Q_OK ? run_reset(job) : err;
    }
    if (load_parts(job) == Q_OK) {
        if (job->parts.is_complete) {
            /* Only the arrival of the last chunk begins an installation. */
            snapshot_parts_rewind(&job->parts, job->parts.end.part_count - 1);
        }
        *out_progress = job->parts.end;
        return Q_OK;
    }
    /* If listing fails, leftovers stay until the next snapshot. */
    (void)files->list(files->context, INGEST_DIRECTORY, note_any_file, &staging->wants_reset);
    Q_MARK_IF(SNAPSHOT_INCOMING_LEFT, staging->wants_reset);
    return Q_OK;
}

void staging_reset(struct staging *staging)
{
    const enum staging_phase phase = staging->status.phase;
    Q_CHECK(phase == STAGING_RECEIVING || phase == STAGING_INGESTED);
    /* Remove the file now: if the replica is removed next, the directory is synced, and the file
     * must not survive that. */
    const int err =
        phase == STAGING_INGESTED ? remove_file(staging->ctx->files, INGEST_FILE.path) : Q_OK;
    if (err != Q_OK) {
        node_fail_storage(staging->ctx, err, "removing snapshots/ingest failed");
    }
    free_chunks(staging, &staging->queue);
    staging->status = (struct staging_status){.queued_size = staging->status.queued_size};
    staging->wants_reset = true;
}

void staging_add(struct staging *staging,
                 const struct snapshot_data *chunk,
                 const struct snapshot_progress *after)
{
    struct queued_chunk *queued = heap_alloc_raw(sizeof *queued + chunk->packed.size);
    *queued = (struct queued_chunk){.after = *after,
                                    .kind = chunk->kind,
                                    .rows_size = chunk->rows_size,
                                    .size = chunk->packed.size};
    memcpy(queued->packed, chunk->packed.data, chunk->packed.size);
    staging->status.queued_size += queued->size;
    if (chunk->kind != SNAPSHOT_DATA_CHUNK || staging->status.queued_size >= GATHER_SIZE) {
        staging->write_at_ms = 0;
    } else if (list_is_empty(&staging->queue)) {
        staging->write_at_ms = staging->ctx->now_ms + GATHER_MS;
    }
    list_append(&staging->queue, &queued->link);
}

bool staging_poll(struct staging *staging, struct snapshot_progress *out_position)
{
    struct staging_job *job = &staging->job;
    struct staging_status *status = &staging->status;
    finish_job(staging, FLUSHER_ANY_TIME);
    if (staging->is_running || status->failure != Q_OK) {
        return false;
    }
    if (staging->wants_reset) {
        staging->wants_reset = false;
        start_job(staging, run_reset);
    } else if (job->damage != Q_OK) {
        note_damaged_part(job->parts.end.group, job->parts.end.part_count, job->damage);
        job->damage = Q_OK;
        free_chunks(staging, &staging->queue);
        *out_position = job->parts.end;
        return true;
    } else if (job->verified_count < job->parts.end.part_count) {
        start_job(staging, run_verify);
    } else if (!list_is_empty(&staging->queue) && staging->ctx->now_ms >= staging->write_at_ms) {
        start_write(staging);
    } else if (status->phase == STAGING_CLEARING) {
        const int err = clear_rows(staging, false);
        status->failure = err == Q_EAGAIN ? Q_OK : err;
        if (err == Q_OK) {
            status->phase = STAGING_INGESTING;
            start_job(staging, run_ingest);
        }
    }
    return false;
}

uint64_t staging_deadline(const struct staging *staging)
{
    if (!staging_status(staging).is_busy) {
        return UINT64_MAX;
    }
    const uint64_t soon_ms = staging->ctx->now_ms + 1;
    const bool gathers =
        !staging->is_running && !staging->wants_reset && staging->write_at_ms > soon_ms;
    return gathers ? staging->write_at_ms : soon_ms;
}

struct staging_status staging_status(const struct staging *staging)
{
    struct staging_status status = staging->status;
    status.is_busy = staging->is_running || staging->wants_reset || status.queued_size > 0 ||
                     status.phase != STAGING_RECEIVING;
    return status;
}
