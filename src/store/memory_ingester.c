/* The ingester (store/ingester.h) for the simulator and tests. A part file has its rows, each a
 * length-prefixed key and a length-prefixed value, followed by their hash, seeded with the part's
 * number. */
#include "base/cursor.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/buf.h"
#include "base/os/heap.h"
#include "store/ingester.h"

#include <stdio.h>

#define HASH_SIZE 8

struct memory_ingester {
    struct ingester base; /* First, so that a struct ingester is a struct memory_ingester. */
    struct engine *engine;
    struct files *files;
    struct file *file; /* Owned: the open part, or NULL. */
    uint32_t number;
    struct buf rows; /* Owned: the rows of the open part. */
    int job_result;
};

static struct memory_ingester *memory_of(struct ingester *ingester)
{
    return (struct memory_ingester *)(void *)ingester;
}

static void start_job(void *context, int (*job)(void *argument), void *argument)
{
    struct memory_ingester *memory = context;
    memory->job_result = job(argument);
}

static bool finish_job(void *context, enum flusher_need need, int *out_result)
{
    (void)need;
    const struct memory_ingester *memory = context;
    *out_result = memory->job_result;
    return true;
}

static int begin_part(struct ingester *ingester, uint32_t number)
{
    struct memory_ingester *memory = memory_of(ingester);
    const struct files *files = memory->files;
    char path[INGEST_PATH_SIZE];
    (void)snprintf(path, sizeof path, INGEST_PART_PATH, number);
    (void)files->remove(files->context, path); /* If the file stays, creating it fails. */
    memory->number = number;
    return files->open(files->context, path, true, &memory->file);
}

static int put(struct ingester *ingester, struct bytes key, struct bytes value)
{
    buf_append_sized(&memory_of(ingester)->rows, key);
    buf_append_sized(&memory_of(ingester)->rows, value);
    return Q_OK;
}

static void abandon_part(struct ingester *ingester)
{
    struct memory_ingester *memory = memory_of(ingester);
    if (memory->file != NULL) {
        memory->files->close(memory->files->context, memory->file);
        memory->file = NULL;
    }
    buf_deinit(&memory->rows);
}

static int end_part(struct ingester *ingester)
{
    struct memory_ingester *memory = memory_of(ingester);
    const struct files *files = memory->files;
    const uint64_t hash = hash_bytes_seeded(buf_bytes(&memory->rows), memory->number);
    buf_append_uint(&memory->rows, hash, HASH_SIZE);
    int err = files->write(files->context, memory->file, 0, buf_bytes(&memory->rows));
    if (err == Q_OK) {
        err = files->sync(files->context, memory->file);
    }
    abandon_part(ingester);
    return err;
}

/* Appends the rows of a part. */
static int read_part(const struct files *files, uint32_t number, struct buf *rows)
{
    char path[INGEST_PATH_SIZE];
    (void)snprintf(path, sizeof path, INGEST_PART_PATH, number);
    struct file *file = NULL;
    int err = files->open(files->context, path, false, &file);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND ? Q_ECORRUPT : err;
    }
    uint64_t size = 0;
    size_t got = 0;
    err = files->size(files->context, file, &size);
    uint8_t *room = buf_reserve(rows, (size_t)size + 1);
    if (err == Q_OK) {
        err = files->read(files->context, file, 0, room, (size_t)size, &got);
    }
    files->close(files->context, file);
    if (err != Q_OK || got < size) {
        return err != Q_OK ? err : Q_EIO;
    }
    struct reader r = reader_of(bytes_of(room, got));
    const struct bytes body = read_bytes(&r, got < HASH_SIZE ? 0 : got - HASH_SIZE);
    buf_added(rows, body.size);
    return read_u64(&r) == hash_bytes_seeded(body, number) && !r.failed ? Q_OK : Q_ECORRUPT;
}

static int ingest(struct ingester *ingester, struct bytes from, struct bytes to, uint32_t count)
{
    (void)from, (void)to;
    struct memory_ingester *memory = memory_of(ingester);
    struct buf rows = {0};
    struct buf puts = {0};
    int err = Q_OK;
    for (uint32_t i = 0; i < count && err == Q_OK; i++) {
        err = read_part(memory->files, i, &rows);
    }
    struct reader r = reader_of(buf_bytes(&rows));
    while (err == Q_OK && reader_left(&r) > 0) {
        struct engine_operation operation = {.kind = ENGINE_PUT, .key = read_sized(&r)};
        operation.value = read_sized(&r);
        buf_append(&puts, bytes_of(&operation, sizeof operation));
        err = r.failed ? Q_ECORRUPT : Q_OK;
    }
    if (err == Q_OK) {
        err = memory->engine->ops->write(memory->engine, (const void *)puts.data,
                                         buf_size(&puts) / sizeof(struct engine_operation));
    }
    buf_deinit(&puts);
    buf_deinit(&rows);
    return err;
}

static int clear(struct ingester *ingester, struct bytes from, struct bytes to, bool wait)
{
    (void)wait;
    struct engine *engine = memory_of(ingester)->engine;
    const struct engine_operation operation = {ENGINE_DELETE_RANGE, from, to};
    return engine->ops->write(engine, &operation, 1);
}

static void reopen(struct ingester *ingester)
{
    (void)ingester; /* The rows went through the engine's own write, so no cache is stale. */
}

static void destroy(struct ingester *ingester)
{
    abandon_part(ingester);
    heap_free(ingester);
}

struct ingester *memory_ingester_new(struct engine *engine, struct files *files)
{
    struct memory_ingester *memory = heap_alloc(sizeof *memory);
    memory->engine = engine;
    memory->files = files;
    memory->base = (struct ingester){.worker = {memory, start_job, finish_job},
                                     .begin_part = begin_part,
                                     .put = put,
                                     .end_part = end_part,
                                     .abandon_part = abandon_part,
                                     .ingest = ingest,
                                     .clear = clear,
                                     .reopen = reopen,
                                     .destroy = destroy};
    return &memory->base;
}
