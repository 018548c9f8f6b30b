#include "cli/backup/archive/end.h"

#include "base/err.h"
#include "cli/backup/archive/format/chain.h"
#include "cli/connect/cluster_client.h"
#include "cli/connect/deadline.h"

/* A running archiver commits again within this time. */
#define NEXT_COMMIT_MS (ARCHIVE_IDLE_MS_MAX + 5000)
#define RELOAD_MS      1000

/* Returns whether a running archiver may soon commit `at_ms`. This machine's clock only decides
 * whether waiting is worthwhile. An archive in a directory needs no wait, because its idle commits
 * are not slowed down. */
static bool may_reach_soon(const struct archive *archive, uint64_t at_ms)
{
    const uint64_t latest_ms = catalog_latest_ms(&archive->catalog);
    return !archive->is_end_recorded && !archive->is_damaged &&
           !object_store_is_directory(archive->store) && latest_ms < at_ms &&
           at_ms < latest_ms + NEXT_COMMIT_MS && clock_wall_ms() < latest_ms + NEXT_COMMIT_MS;
}

enum archive_end archive_end_of(const struct archive *archive)
{
    if (archive_end_warning(archive) != NULL) {
        return ARCHIVE_END_DOUBTFUL;
    }
    if (archive->is_end_recorded) {
        return ARCHIVE_END_RECORDED;
    }
    if (archive->proven_ms != 0) {
        return ARCHIVE_END_PARTLY_PROVEN;
    }
    return catalog_latest_ms(&archive->catalog) != 0 ? ARCHIVE_END_UNPROVEN : ARCHIVE_END_NONE;
}

int archive_check_end(const struct cluster_client *client, struct archive *archive, uint64_t at_ms)
{
    char time[ARCHIVE_TIME_SIZE];
    if (may_reach_soon(archive, at_ms)) {
        cluster_error(client, "the archive ends at %s; waiting for the archiver's next commit",
                      archive_time_text(catalog_latest_ms(&archive->catalog), time));
    }
    const uint64_t end_ms = clock_monotonic_ms() + NEXT_COMMIT_MS;
    while (may_reach_soon(archive, at_ms) && deadline_pause(end_ms, RELOAD_MS)) {
        const int result = chain_load(archive);
        if (result != Q_OK) {
            return result;
        }
    }
    const enum archive_end end = archive_end_of(archive);
    if (end == ARCHIVE_END_DOUBTFUL) {
        cluster_error(client, "warning: %s", archive_end_warning(archive));
    } else if (at_ms == ARCHIVE_LATEST && end == ARCHIVE_END_PARTLY_PROVEN) {
        cluster_error(client,
                      "the archiver is running or was killed, so the end of the archive is "
                      "proven only up to %s: the loss of later segments would not show",
                      archive_time_text(archive->proven_ms, time));
    } else if (at_ms == ARCHIVE_LATEST && end == ARCHIVE_END_UNPROVEN) {
        cluster_error(client,
                      "the archiver is running or was killed, and no part of the end of the "
                      "archive is proven: the loss of its last segments would not show");
    }
    return Q_OK;
}

bool archive_is_end_recorded(const struct archive *archive)
{
    return archive->is_end_recorded;
}
