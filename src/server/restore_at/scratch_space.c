#include "server/restore_at/scratch_space.h"

#include "cli/text/size_text.h"

#include <sys/statvfs.h>

/* For level 0, the flush under way and the output of a compaction. */
#define WORKING_SIZE ((uint64_t)96 * 1024 * 1024)
/* The engine's files take up to this many times the stored size of the base (the full backup).
 * Overwritten rows remain in the upper levels, and the engine compresses less well. */
#define BASE_FACTOR 2
/* The files grow by up to this many times the size of the log, because the row of a small key is
 * larger than the log entry that has written it. */
#define LOG_FACTOR 4

/* UINT64_MAX if it is not known. */
static uint64_t free_size_of(const char *directory)
{
    struct statvfs status;
    return statvfs(directory, &status) == 0 && status.f_blocks > 0
               ? (uint64_t)status.f_bavail * status.f_frsize
               : UINT64_MAX;
}

static void warn_if_short(const struct cluster_client *client, const char *directory, uint64_t size)
{
    const uint64_t free_size = free_size_of(directory);
    char text[SIZE_TEXT_SIZE];
    if (free_size < size) {
        cluster_error(client,
                      "warning: %s has only %s free. If it fills up, nothing is changed: name "
                      "another directory with --scratch-dir",
                      directory, size_text((int64_t)free_size, text));
    }
}

bool scratch_space_announce(struct scratch_space *space,
                            const struct cluster_client *client,
                            const char *directory,
                            struct replay_input input,
                            char *error,
                            size_t error_size)
{
    const uint64_t steady_size = BASE_FACTOR * input.base_size + WORKING_SIZE;
    const uint64_t size = steady_size + LOG_FACTOR * input.log_size;
    const uint64_t free_size = free_size_of(directory);
    char texts[3][SIZE_TEXT_SIZE];
    (void)size_text((int64_t)size, texts[0]);
    if (free_size < input.base_size) {
        (void)snprintf(
            error, error_size,
            "the scratch directory %s is full or too small: it has %s free, and the base "
            "alone has %s. Name one with room for up to %s with --scratch-dir",
            directory, size_text((int64_t)free_size, texts[1]),
            size_text((int64_t)input.base_size, texts[2]), texts[0]);
        return false;
    }
    if (size <= space->announced_size) {
        return true;
    }
    space->announced_size = size;
    char if_steady[SIZE_TEXT_SIZE + 60] = "";
    if (size > steady_size + steady_size / 4) {
        (void)snprintf(if_steady, sizeof if_steady,
                       ", or %s if the data has not grown since the base",
                       size_text((int64_t)steady_size, texts[1]));
    }
    cluster_error(client, "the replay needs up to %s of scratch space in %s%s", texts[0], directory,
                  if_steady);
    warn_if_short(client, directory, size);
    return true;
}

void scratch_space_follow(struct scratch_space *space,
                          const struct cluster_client *client,
                          const char *directory,
                          uint64_t files_size)
{
    if (files_size + files_size / 8 + WORKING_SIZE / 2 <= space->announced_size) {
        return;
    }
    char text[SIZE_TEXT_SIZE];
    space->announced_size = 2 * files_size + WORKING_SIZE;
    cluster_error(client,
                  "warning: the data grows faster than the size of the archive has suggested. "
                  "The replay now needs up to %s of scratch space",
                  size_text((int64_t)space->announced_size, text));
    warn_if_short(client, directory, space->announced_size - files_size);
}
