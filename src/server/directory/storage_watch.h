/* A cell's view of its disk: measures it for the node (node/groups/disk_space.h), and has the
 * engine give back the space of what was deleted (store/rocks/rocks_space.h). */
#ifndef Q_SERVER_DIRECTORY_STORAGE_WATCH_H
#define Q_SERVER_DIRECTORY_STORAGE_WATCH_H

#include "base/os/buf.h"
#include "server/directory/file_reads.h"
#include "store/rocks/rocks_space.h"

struct server;

struct storage_watch {
    struct rocks_usage rocks; /* As of the last look. */
    struct rocks_files files; /* Likewise; zeroed unless the disk is tight. */
    uint64_t look_at_us;
    uint64_t compacted_at_us; /* The last look that found a compaction. */
    uint64_t looked_at_free;
    uint64_t looked_at_flushes;
    bool is_behind;          /* rocks_is_behind, as of the last time that a reshard asked. */
    bool knows_backlog;      /* That was after the last look. */
    uint64_t total;          /* Bytes of the file system ... */
    uint64_t free;           /* ... and what is free there. */
    uint64_t flush_at_ms;    /* No flush for the sake of garbage before. */
    uint64_t thorough_at_ms; /* If space stays short, estimates are not trusted from then on. */
    /* A flush that no estimate calls for: when the next is due, and the wait before it. */
    uint64_t forced_flush_at_ms;
    uint64_t forced_flush_wait_ms;
    uint64_t reclaims; /* rocks.reclaims when that wait was last reset. */
    struct file_reads file_reads;
    uint64_t deleted_size;       /* Stored bytes of the ranges whose deletion is not flushed yet. */
    uint64_t measured_deletions; /* The cache's ranges plus flushes when that was measured. */
};

/* Before the engine is opened: whether some compaction might not fit. */
bool storage_watch_is_tight(const struct server *server);
/* After the node has started. */
void storage_watch_start(struct server *server);
/* A few times a second. */
void storage_watch_reclaim(struct server *server);
void storage_watch_print(const struct server *server, struct buf *out);

#endif
