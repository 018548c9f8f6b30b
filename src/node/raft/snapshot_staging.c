#include "node/raft/snapshot_staging.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/raft/snapshot_private.h"
#include "store/ingester.h"

#include <stdio.h>

#define PROGRESS_SIZE 72
/* A job takes about this many bytes of rows, so that the buffer empties in steps. */
#define JOB_SIZE ((size_t)2 * 1024 * 1024)
/* A job for each chunk would cost more than its rows, so chunks wait for this size or time. */
#define GATHER_SIZE ((size_t)1024 * 1024)
#define GATHER_MS   50

static const uint8_t MAGIC[8] = {'Q', 'U', 'O', 'R', 'S', 'N', 'P', '4'};
static const struct whole_file PROGRESS_FILE = {INGEST_DIRECTORY "/progress",
                                                INGEST_DIRECTORY "/new", MAGIC, 1, PROGRESS_SIZE};
static const struct whole_file INGEST_FILE = {INGEST_DIRECTORY "/ingest", INGEST_DIRECTORY "/new",
                                              MAGIC, 1, PROGRESS_SIZE};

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
    struct snapshot_progress stored;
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

static int store_progress(struct files *files,
                          const struct whole_file *kind,
                          const struct snapshot_progress *progress)
{
    uint8_t body[PROGRESS_SIZE];
    struct writer w = writer_of(body, sizeof body);
    write_u32(&w, progress->group);
    write_u32(&w, progress->from);
    write_u64(&w, progress->from_incarnation);
    write_u64(&w, progress->id);
    write_u64(&w, progress->index);
    write_u64(&w, progress->index_term);
    write_u32(&w, progress->sequence);
    write_u32(&w, progress->part_count);
    write_u64(&w, progress->size);
    write_u64(&w, progress->checksum);
    write_u64(&w, progress->spent_ms);
    Q_CHECK(!w.failed && writer_size(&w) == sizeof body);
    const int err = whole_file_store(kind, files, bytes_of(body, sizeof body));
    return err == Q_OK ? files->sync_directory(files->context, INGEST_DIRECTORY) : err;
}

static int load_progress(struct files *files,
                         const struct whole_file *kind,
                         struct snapshot_progress *out_progress)
{
    struct buf body = {0};
    uint16_t version = 0;
    const int err = whole_file_load(kind, files, &body, &version);
    struct reader r = reader_of(buf_bytes(&body));
    out_progress->group = read_u32(&r);
    out_progress->from = read_u32(&r);
    out_progress->from_incarnation = read_u64(&r);
    out_progress->id = read_u64(&r);
    out_progress->index = read_u64(&r);
    out_progress->index_term = read_u64(&r);
    out_progress->sequence = read_u32(&r);
    out_progress->part_count = read_u32(&r);
    out_progress->size = read_u64(&r);
    out_progress->checksum = read_u64(&r);
    out_progress->spent_ms = read_u64(&r);
    const bool is_valid = reader_is_done(&r) && out_progress->part_count > 0;
    buf_deinit(&body);
    return err == Q_OK && !is_valid ? Q_ECORRUPT : err;
}

static bool has_parts(const struct files *files, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char path[INGEST_PATH_SIZE];
        (void)snprintf(path, sizeof path, INGEST_PART_PATH, i);
        struct file *file = NULL;
        if (files->open(files->context, path, false, &file) != Q_OK) {
            return false;
        }
        files->close(files->context, file);
    }
    return true;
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

/* The records go first and durably, so that none can describe the parts of another stream. */
static int run_reset(void *argument)
{
    struct staging_job *job = argument;
    struct files *files = job->files;
    job->ingester->abandon_part(job->ingester);
    job->has_open_part = false;
    job->is_committed = false;
    job->stored = (struct snapshot_progress){0};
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
    int err = job->has_open_part ? Q_OK : ingester->begin_part(ingester, job->stored.part_count);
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
    if (err != Q_OK) {
        return err;
    }
    job->is_committed = chunk->kind == SNAPSHOT_DATA_LAST;
    job->stored = chunk->after;
    return store_progress(job->files, job->is_committed ? &INGEST_FILE : &PROGRESS_FILE,
                          &job->stored);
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
    storage_key_space(&from, job->stored.group, SPACE_META);
    storage_key_space(&to, job->stored.group, SPACE_END);
    return job->ingester->ingest(job->ingester, storage_key_bytes(&from), storage_key_bytes(&to),
                                 job->stored.part_count);
}

/* ---- the node's thread ---- */

static int clear_rows(struct staging *staging, bool wait)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, staging->job.stored.group, SPACE_META);
    storage_key_space(&to, staging->job.stored.group, SPACE_END);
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
    status->durable = result == Q_OK ? staging->job.stored.sequence : status->durable;
    if (status->phase == STAGING_INGESTING) {
        staging->ingester->reopen(staging->ingester);
        status->phase = STAGING_INGESTED;
    } else if (staging->job.is_committed) {
        status->phase = STAGING_CLEARING;
    }
}

/* Installs the parts that INGEST_FILE describes, unless the engine has them already. */
static int install_again(struct staging *staging)
{
    struct node_context *ctx = staging->ctx;
    const struct snapshot_progress *stored = &staging->job.stored;
    bool is_newer = false;
    int err = snapshot_prepare_redo(ctx, stored->group, stored->index, &is_newer);
    if (err != Q_OK || !is_newer) {
        return err;
    }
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
    heap_free(staging);
}

int staging_recover(struct staging *staging, struct snapshot_progress *out_progress)
{
    struct staging_job *job = &staging->job;
    struct files *files = job->files;
    *out_progress = (struct snapshot_progress){0};
    int err = load_progress(files, &INGEST_FILE, &job->stored);
    if (err != Q_ENOTFOUND) {
        err = err == Q_OK ? install_again(staging) : err;
        return err == Q_OK ? run_reset(job) : err;
    }
    if (load_progress(files, &PROGRESS_FILE, &job->stored) == Q_OK &&
        has_parts(files, job->stored.part_count)) {
        *out_progress = job->stored;
        staging->status.durable = job->stored.sequence;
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
    /* A replica that is removed next syncs the directory, and must not find this file again. */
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

void staging_poll(struct staging *staging)
{
    struct staging_status *status = &staging->status;
    finish_job(staging, FLUSHER_ANY_TIME);
    if (staging->is_running || status->failure != Q_OK) {
        return;
    }
    if (staging->wants_reset) {
        staging->wants_reset = false;
        start_job(staging, run_reset);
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
