#include "cli/backup/archive/archiver/tracker_resume.h"

#include "base/err.h"
#include "cli/backup/archive/format/objects.h"

/* How many segments to read. If an archive has any entries of an abandoned history, its last
 * entries are among them. */
#define SEGMENTS_MAX 16

void archive_resume_tracker(struct archive *archive, struct log_tracker *tracker)
{
    const struct catalog *catalog = &archive->catalog;
    const struct catalog_base *base =
        catalog_base_at(catalog, catalog_last_span(catalog), ARCHIVE_LATEST, true);
    if (base == NULL) {
        return; /* The span has no base yet, and its first base supersedes its entries. */
    }
    const uint64_t end = catalog->item_end;
    const uint64_t first = end > SEGMENTS_MAX ? end - SEGMENTS_MAX : 0;
    const bool reaches_base = base->start.segment >= first;
    const struct archive_plan plan = {.first_segment = reaches_base ? base->start.segment : first,
                                      .end_segment = end,
                                      .skips_empty = true};
    struct archive_cursor *cursor = archive_cursor_new(archive, &plan);
    struct archive_item item;
    int result = archive_cursor_next(cursor, &item);
    for (; result == Q_OK && item.kind != ARCHIVE_END;
         result = archive_cursor_next(cursor, &item)) {
        if (item.kind == ARCHIVE_ENTRY) {
            log_tracker_recall(tracker, item.entry.shard, item.entry.index,
                               &(struct raft_entry){.term = item.entry.term,
                                                    .hlc = item.entry.hlc,
                                                    .kind = (enum raft_entry_kind)item.entry.kind,
                                                    .payload = item.entry.payload});
        }
    }
    archive_cursor_free(cursor);
    if (result == Q_OK && reaches_base) {
        log_tracker_recall_base(tracker, base->time_ms);
    }
}
