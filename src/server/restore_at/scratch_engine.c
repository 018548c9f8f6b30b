#include "server/restore_at/scratch_engine.h"

#include "base/err.h"
#include "base/hash.h"
#include "server/allocator.h"
#include "server/restore_at/scratch_directory.h"
#include "store/rocks_space.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define TABLE_SIZE         ((size_t)32 * 1024 * 1024)
#define TABLE_SIZE_MIN     ((size_t)1024 * 1024)
#define COMPACTION_POLL_MS 10
#define BLOCK_CACHE_SIZE   ((size_t)16 * 1024 * 1024)

/* No client waits beside a restore, so flushes and compactions are never paced. */
static const struct flush_urgency ALWAYS_URGENT = {.is_urgent = true};
static const struct rocks_settings SETTINGS = {.urgency = &ALWAYS_URGENT,
                                               .cache_size = BLOCK_CACHE_SIZE};

static void describe(
    const char *parent, bool is_full, const char *cause, char *error, size_t error_size)
{
    if (is_full) {
        (void)snprintf(error, error_size,
                       "the scratch directory %s is full: name one with room for twice the "
                       "restored data with --scratch-dir",
                       parent);
    } else {
        (void)snprintf(
            error, error_size,
            "the scratch directory %s cannot be used: %s. Name another with --scratch-dir", parent,
            cause);
    }
}

bool scratch_engine_open(struct scratch_engine *scratch,
                         const char *parent,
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
    const int err = rocks_open_below_table(path, &SETTINGS, &scratch->rocks, cause, sizeof cause);
    if (err != Q_OK) {
        describe(parent, err == Q_ENOSPC, cause, error, error_size);
        return false;
    }
    /* The path ends with random letters. */
    const struct table_options options = {.memory_max = TABLE_SIZE,
                                          .hash_seed = hash_bytes_seeded(bytes_of_text(path), 0),
                                          .flusher = flush_thread_init(&scratch->flush_thread)};
    scratch->engine = table_new(scratch->rocks, &options);
    return true;
}

int scratch_engine_shrink(struct scratch_engine *scratch)
{
    const int err = scratch->engine->ops->flush(scratch->engine, true);
    table_resize(scratch->engine, TABLE_SIZE_MIN);
    table_resize(scratch->engine, TABLE_SIZE);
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
