#include "server/restore_at/scratch_engine.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "server/allocator.h"
#include "server/restore_at/scratch_directory.h"
#include "store/rocks_scratch.h"
#include "store/rocks_space.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define MIB                ((size_t)1024 * 1024)
#define COMPACTION_POLL_MS 10
/* Larger flushes mean fewer merges, but more files beside the data. */
#define TABLE_PART        16
#define TABLE_SIZE_MIN    (32 * MIB)
#define TABLE_SIZE_MAX    (64 * MIB)
#define TABLE_SIZE_SHRUNK MIB
/* The indexes and filters of small rows take about 1 % of the data. Once they do not fit into the
 * cache, a lookup reads three blocks instead of one. */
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

bool scratch_engine_open(struct scratch_engine *scratch,
                         const char *parent,
                         uint64_t expected_size,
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
    char cause[600];
    const struct rocks_settings settings = {
        .urgency = &ALWAYS_URGENT,
        .cache_size = clamp_size(expected_size / CACHE_PART, CACHE_SIZE_MIN, CACHE_SIZE_MAX)};
    const int err = rocks_open_below_table(path, &settings, &scratch->rocks, cause, sizeof cause);
    if (err != Q_OK) {
        describe(parent, err == Q_ENOSPC, cause, error, error_size);
        return false;
    }
    rocks_scratch_configure(scratch->rocks, expected_size);
    scratch->table_size = clamp_size(expected_size / TABLE_PART, TABLE_SIZE_MIN, TABLE_SIZE_MAX);
    /* The path ends with random letters. */
    const struct table_options options = {.memory_max = scratch->table_size,
                                          .hash_seed = hash_bytes_seeded(bytes_of_text(path), 0),
                                          .flusher = flush_thread_init(&scratch->flush_thread)};
    scratch->engine = table_new(scratch->rocks, &options);
    return true;
}

uint64_t scratch_engine_pace(struct scratch_engine *scratch)
{
    const uint64_t flush_count = table_stats(scratch->engine).flushes;
    if (flush_count == scratch->flush_count) {
        return 0;
    }
    scratch->flush_count = flush_count;
    rocks_scratch_await_compactions(scratch->rocks);
    return rocks_usage(scratch->rocks).size;
}

int scratch_engine_shrink(struct scratch_engine *scratch)
{
    const int err = scratch->engine->ops->flush(scratch->engine, true);
    table_resize(scratch->engine, TABLE_SIZE_SHRUNK);
    table_resize(scratch->engine, scratch->table_size);
    allocator_release();
    do {
        (void)poll(NULL, 0,
                   COMPACTION_POLL_MS); /* One that the flush has caused may not run yet. */
    } while (rocks_usage(scratch->rocks).is_compacting);
    allocator_release();
    return err;
}

void scratch_engine_explain(const struct scratch_engine *scratch,
                            int err,
                            char *error,
                            size_t error_size)
{
    const char *cause = scratch->engine->ops->error_text(scratch->engine);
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
    if (scratch->engine != NULL) {
        scratch->engine->ops->close(scratch->engine);
    }
    if (scratch->rocks != NULL) {
        scratch->rocks->ops->close(scratch->rocks);
    }
    scratch_directory_free(scratch->directory);
    *scratch = (struct scratch_engine){0};
}
