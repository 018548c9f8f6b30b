/* Monitors a cell's disk: measures its space for the node (node/groups/disk_space.h), and makes the
 * engine reclaim the space of deleted data (store/rocks/rocks_space.h). */
#ifndef Q_SERVER_DIRECTORY_STORAGE_WATCH_H
#define Q_SERVER_DIRECTORY_STORAGE_WATCH_H

#include "base/os/buf.h"
#include "server/directory/file_reads.h"
#include "store/rocks/rocks_space.h"

struct server;

struct storage_watch {
    struct rocks_usage rocks; /* As of the last measurement. */
    struct rocks_files files; /* As of the last measurement; zeroed unless space is short. */
    uint64_t look_at_us;
    uint64_t compacted_at_us; /* The last measurement that found a compaction. */
    uint64_t looked_at_free;
    uint64_t looked_at_flushes;
    bool is_behind;          /* rocks_is_behind, when a reshard last asked. */
    bool knows_backlog;      /* `is_behind` is newer than the last measurement. */
    uint64_t total;          /* Size of the file system, in bytes. */
    uint64_t free;           /* Free bytes of the file system. */
    uint64_t flush_at_ms;    /* Earliest time of the next flush to reclaim space. */
    uint64_t thorough_at_ms; /* If space is still short then, compact regardless of estimates. */
    /* A forced flush is one that no estimate of garbage calls for. These are the time of the next
     * one, and the wait before it. */
    uint64_t forced_flush_at_ms;
    uint64_t forced_flush_wait_ms;
    uint64_t reclaims; /* rocks.reclaims when that wait was last reset. */
    struct file_reads file_reads;
    uint64_t deleted_size;       /* Stored bytes of the ranges whose deletion is not flushed yet. */
    uint64_t measured_deletions; /* Sum of the cache's range deletions and flushes at that time. */
};

/* Whether some compaction might not fit on the disk. Call it before the engine is opened. */
bool storage_watch_is_tight(const struct server *server);
/* Call it after the node has started. */
void storage_watch_start(struct server *server);
/* Reclaims space if needed. Call it a few times a second. */
void storage_watch_reclaim(struct server *server);
void storage_watch_print(const struct server *server, struct buf *out);

#endif
