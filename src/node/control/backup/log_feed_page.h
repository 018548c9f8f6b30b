/* Builds the page of log entries that answers an archiver's read (log_feed.h). */
#ifndef Q_NODE_CONTROL_BACKUP_LOG_FEED_PAGE_H
#define Q_NODE_CONTROL_BACKUP_LOG_FEED_PAGE_H

#include "node/control/backup/term_check.h"
#include "store/wal/history.h"

/* The state of one group in a read. */
struct feed_item {
    struct archive_position position;
    struct wal_cursor cursor; /* Its records are the entries after the position. */
    raft_index disk_end;      /* The last entry in `cursor`; the position if it has none. */
    raft_index memory_end;    /* The last entry of the page. */
    bool has_failed;          /* The next entry on disk cannot be read. */
};

struct feed_page {
    uint64_t time_ms; /* When the request arrived. */
    bool is_time_settled;
    struct term_check check;
    struct feed_item *items; /* Owned. */
    size_t count;
    size_t size; /* Bytes of the entries so far. */
    size_t size_max;
};

/* A quarter of the page is left to the groups that are served from memory. */
static inline size_t feed_page_disk_size(const struct feed_page *page)
{
    return page->size_max - page->size_max / 4;
}

/* Points the item's cursor at its next entries on disk. Returns false if it needs none from disk,
 * or they are not there. */
bool feed_item_aim(const struct control *control, struct feed_item *item);
/* Adds entries from memory while there is room, and appends the page. */
void feed_page_write(const struct control *control, struct feed_page *page, struct buf *out);

#endif
