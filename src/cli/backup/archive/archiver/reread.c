#include "cli/backup/archive/archiver/reread.h"

#include "base/err.h"
#include "base/limits.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/backup/archive/archiver/schedule.h"
#include "cli/backup/archive/base_files.h"
#include "cli/backup/archive/format/objects.h"
#include "core/cluster/map.h"
#include "db/archive/log_page.h"

#include <poll.h>

/* A commit counts as this many extra bytes, which bounds the rate of requests for small
 * segments. */
#define COMMIT_SIZE ((size_t)32 * 1024)
#define SLICE_MS    50

struct pace {
    uint64_t rate;
    const atomic_bool *is_cancelled;
    uint64_t owed_size; /* Bytes read for which the reader has not slept yet. */
    uint64_t paid_at_ms;
};

/* Sleeps as needed to keep the rate, and returns false if cancelled. Time in which the store was
 * slow earns no credit, so no burst follows it. */
static bool keep_pace(void *context, size_t size)
{
    struct pace *pace = context;
    pace->owed_size += size;
    const uint64_t owed_ms = pace->owed_size * 1000 / pace->rate;
    if (owed_ms >= SLICE_MS) {
        while (!*pace->is_cancelled && clock_monotonic_ms() < pace->paid_at_ms + owed_ms) {
            (void)poll(NULL, 0, SLICE_MS / 5);
        }
        pace->owed_size = 0;
        pace->paid_at_ms = clock_monotonic_ms();
    }
    return !*pace->is_cancelled;
}

static int reread_log(struct archive *archive,
                      const struct catalog_base *full,
                      struct pace *pace,
                      uint64_t *out_replay_ns)
{
    const struct archive_plan plan = {.first_segment = full->start.segment,
                                      .end_segment = archive->catalog.end.segment};
    struct archive_cursor *cursor = archive_cursor_new(archive, &plan);
    struct bytes *scratch = heap_alloc_raw(REQUEST_ARGS_MAX * sizeof *scratch);
    struct archive_item item = {0};
    uint64_t replay_ns = 0;
    int result = archive_cursor_next(cursor, &item);
    while (result == Q_OK && item.kind != ARCHIVE_END) {
        const bool is_entry = item.kind == ARCHIVE_ENTRY;
        if (is_entry && item.entry.kind == RAFT_ENTRY_COMMAND &&
            item.entry.shard != CLUSTER_GROUP_ROOT) {
            replay_ns += schedule_replay_ns(item.entry.payload, scratch);
        }
        result = keep_pace(pace, is_entry ? item.entry.payload.size : COMMIT_SIZE)
                     ? archive_cursor_next(cursor, &item)
                     : Q_EAGAIN;
    }
    heap_free(scratch);
    archive_cursor_free(cursor);
    if (result == Q_OK) {
        *out_replay_ns = replay_ns;
    }
    return result;
}

int archive_reread(struct archive *archive,
                   uint64_t rate,
                   const atomic_bool *is_cancelled,
                   uint64_t *out_replay_ns)
{
    const struct catalog_span *span = catalog_last_span(&archive->catalog);
    const struct catalog_base *full = catalog_base_at(&archive->catalog, span, UINT64_MAX, true);
    const struct catalog_base *last = catalog_base_at(&archive->catalog, span, UINT64_MAX, false);
    if (full == NULL || last == NULL) {
        *out_replay_ns = 0;
        return Q_OK;
    }
    struct pace pace = {
        .rate = rate, .is_cancelled = is_cancelled, .paid_at_ms = clock_monotonic_ms()};
    json_t *known = json_object();
    int result = base_files_reread(archive, full->number, known, keep_pace, &pace);
    if (result == Q_OK && last != full) {
        result = base_files_reread(archive, last->number, known, keep_pace, &pace);
    }
    json_decref(known);
    return result == Q_OK ? reread_log(archive, full, &pace, out_replay_ns) : result;
}
