#include "server/restore_at/scratch_engine.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "server/memory/allocator.h"
#include "server/restore_at/scratch_directory.h"
#include "store/rocks/rocks_scratch.h"
#include "store/rocks/rocks_space.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define MIB ((size_t)1024 * 1024)
/* The write-back cache (TABLE) gets 1/WRITE_CACHE_PART of the expected data, within these limits. A
 * larger cache means fewer compactions, but its larger flushes need more extra disk space. */
#define WRITE_CACHE_PART        16
#define WRITE_CACHE_SIZE_MIN    (32 * MIB)
#define WRITE_CACHE_SIZE_MAX    (96 * MIB)
#define WRITE_CACHE_SIZE_SHRUNK MIB
/* A flush is 1/FLUSH_PART of the cache (store/cache/write_cache.h). */
#define FLUSH_PART 4
/* CACHE is RocksDB's block cache. The indexes and filters of small rows take about 1 % of the data.
 * If they do not fit into that cache, a lookup reads up to three blocks instead of one. */
#define CACHE_PART     48
#define CACHE_SIZE_MIN (16 * MIB)
#define CACHE_SIZE_MAX (48 * MIB)

/* No client waits beside a restore, so flushes and compactions are never paced. */
static const struct flush_urgency ALWAYS_URGENT = {.is_urgent = true};

static size_t clamp_size(uint64_t size, size_t least, size_t most)
{
    return (size_t)min_u64(max_u64(size, least), most);
}

static void describe(
    const char *parent, bool is_full, const char *cause, char *error, size_t error_size)
{
    if (is_full) {
        (void)snprintf(
            error, error_size,
            "the scratch directory %s is full: name one with more room with --scratch-dir", parent);
    } else {
        (void)snprintf(
            error, error_size,
            "the scratch directory %s cannot be used: %s. Name another with --scratch-dir", parent,
            cause);
    }
}

static int flush_when_compacted(void *context)
{
    const struct scratch_engine *scratch = context;
    rocks_scratch_await_compactions(scratch->rocks);
    return scratch->flush(scratch->flush_argument);
}

static void start_flush(void *context, int (*job)(void *argument), void *argument)
{
    struct scratch_engine *scratch = context;
    scratch->flush = job;
    scratch->flush_argument = argument;
    scratch->thread.start(scratch->thread.context, flush_when_compacted, scratch);
}

static bool finish_flush(void *context, enum flusher_need need, int *out_result)
{
    const struct scratch_engine *scratch = context;
    return scratch->thread.finish(scratch->thread.context, need, out_result);
}

bool scratch_engine_open(struct scratch_engine *scratch,
                         const char *parent,
                         struct replay_input input,
                         char *error,
                         size_t error_size)
{
    *scratch =
        (struct scratch_engine){.parent = parent, .directory = scratch_directory_new(parent)};
    if (scratch->directory == NULL) {
        describe(parent, errno == ENOSPC || errno == EDQUOT, strerror(errno), error, error_size);
        return false;
    }
    const char *path = scratch_directory_path(scratch->directory);
    const uint64_t expected_size = input.base_size + input.log_size;
    char cause[600];
    const struct rocks_settings settings = {
        .urgency = &ALWAYS_URGENT,
        .is_scratch = true,
        .cache_size = clamp_size(expected_size / CACHE_PART, CACHE_SIZE_MIN, CACHE_SIZE_MAX)};
    const int err = rocks_open_below_cache(path, &settings, &scratch->rocks, cause, sizeof cause);
    if (err != Q_OK) {
        describe(parent, err == Q_ENOSPC, cause, error, error_size);
        return false;
    }
    scratch->write_cache_size =
        clamp_size(expected_size / WRITE_CACHE_PART, WRITE_CACHE_SIZE_MIN, WRITE_CACHE_SIZE_MAX);
    const struct scratch_sizes sizes = {.initial = input.base_size,
                                        .expected = expected_size,
                                        .flush = scratch->write_cache_size / FLUSH_PART};
    rocks_scratch_configure(scratch->rocks, sizes);
    scratch->preload = rocks_preload_new(scratch->rocks, path, sizes);
    scratch->thread = flush_thread_init(&scratch->flush_thread);
    /* The path ends with random letters, so it serves as a seed. */
    const struct write_cache_options options = {.memory_max = scratch->write_cache_size,
                                                .hash_seed =
                                                    hash_bytes_seeded(bytes_of_text(path), 0),
                                                .flusher = {scratch, start_flush, finish_flush}};
    scratch->engine = write_cache_new(scratch->rocks, &options);
    return true;
}

int scratch_engine_load(struct scratch_engine *scratch, struct bytes key, struct bytes value)
{
    return rocks_preload_put(scratch->preload, key, value);
}

int scratch_engine_end_load(struct scratch_engine *scratch)
{
    const int err = rocks_preload_finish(scratch->preload);
    if (err == Q_OK) {
        rocks_preload_free(scratch->preload);
        scratch->preload = NULL;
    }
    return err;
}

uint64_t scratch_engine_new_size(struct scratch_engine *scratch)
{
    const uint64_t flush_count = write_cache_stats(scratch->engine).flushes;
    if (flush_count == scratch->flush_count && scratch->preload == NULL) {
        return 0;
    }
    scratch->flush_count = flush_count;
    return rocks_usage(scratch->rocks).size;
}

void scratch_engine_limit(struct scratch_engine *scratch)
{
    scratch->write_cache_size = WRITE_CACHE_SIZE_MIN;
    write_cache_resize(scratch->engine, scratch->write_cache_size);
}

int scratch_engine_shrink(struct scratch_engine *scratch)
{
    const int err = scratch->engine->ops->flush(scratch->engine, true);
    write_cache_resize(scratch->engine, WRITE_CACHE_SIZE_SHRUNK);
    write_cache_resize(scratch->engine, scratch->write_cache_size);
    allocator_release();
    rocks_scratch_await_compactions(scratch->rocks);
    allocator_release();
    return err;
}

void scratch_engine_explain(const struct scratch_engine *scratch,
                            int err,
                            char *error,
                            size_t error_size)
{
    const char *cause = scratch->preload != NULL
                            ? rocks_preload_error(scratch->preload)
                            : scratch->engine->ops->error_text(scratch->engine);
    if (cause[0] == '\0' && err != Q_ENOSPC && err != Q_EIO) {
        (void)snprintf(error, error_size, "the archive's rows cannot be read by this release: %s",
                       err_text(err));
        return;
    }
    describe(scratch->parent, err == Q_ENOSPC, cause[0] != '\0' ? cause : err_text(err), error,
             error_size);
}

void scratch_engine_close(struct scratch_engine *scratch)
{
    rocks_preload_free(scratch->preload);
    if (scratch->engine != NULL) {
        scratch->engine->ops->close(scratch->engine);
    }
    if (scratch->rocks != NULL) {
        scratch->rocks->ops->close(scratch->rocks);
    }
    scratch_directory_free(scratch->directory);
    *scratch = (struct scratch_engine){0};
}
