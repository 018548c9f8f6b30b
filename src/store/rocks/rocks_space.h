/* Measures and reclaims the disk space of RocksDB below the write-back cache.
 *
 * RocksDB schedules compactions by bytes written, so a few small tombstones would keep gigabytes
 * alive. Each flush therefore samples what its deletions free (store/rocks/dead_bytes.h), and a
 * separate thread compacts the ranges with enough garbage
 * (docs/decisions/0068).
 *
 * `engine` must come from rocks_open_below_cache. Calls come from the owner's thread.
 */
#ifndef Q_STORE_ROCKS_ROCKS_SPACE_H
#define Q_STORE_ROCKS_ROCKS_SPACE_H

#include "base/os/buf.h"
#include "store/engine.h"

/* Approximate limit on the input of one compaction. It is below RocksDB's default, because as much
 * disk space must be free. */
#define ROCKS_COMPACTION_SIZE_MAX ((uint64_t)512 * 1024 * 1024)
/* Free disk space that suffices for any compaction, unless flushes are unusually large. */
#define ROCKS_COMPACTION_NEED (2 * ROCKS_COMPACTION_SIZE_MAX)

/* When level 0 is compacted. Each policy writes less than the one before, and takes more space. */
enum level0_policy {
    LEVEL0_PROMPT,  /* By RocksDB, after a few flushes. */
    LEVEL0_BATCHED, /* By RocksDB, after a dozen. */
    LEVEL0_DEFERRED /* By the store, into the last level, once both are about equally large. */
};

struct rocks_usage {
    uint64_t size;     /* Bytes of the table files in use. */
    uint64_t garbage;  /* Estimated, before compression. */
    uint64_t reclaims; /* Compactions run to remove garbage, since the start. */
    uint64_t merges;   /* Compactions of level 0 under LEVEL0_DEFERRED, since the start. */
    uint64_t level0_files;
    enum level0_policy level0_policy;
    bool is_compacting;
    bool is_reclaiming; /* Garbage is being compacted, or much of it is not checked yet. */
};
struct rocks_usage rocks_usage(struct engine *engine);
/* True if the backlog of compactions is so large that writes may soon stall, and compactions run at
 * full speed. With `is_strict`, already true for a smaller backlog, at which compactions only rest
 * less. Takes RocksDB's mutex. */
bool rocks_is_behind(struct engine *engine, bool is_strict);
/* Returns RocksDB's error if the scan that rebuilds the key filter has failed, else NULL. After one
 * error, no other is returned until a scan has succeeded. The text is borrowed until the next
 * read. */
const char *rocks_take_filter_error(struct engine *engine);
/* Approximate bytes that the keys [from, to) take in files. */
uint64_t rocks_size_of(struct engine *engine, struct bytes from, struct bytes to);
/* Estimated bytes of obsolete rows in the ranges that overlap those keys. */
uint64_t rocks_garbage_of(struct engine *engine, struct bytes from, struct bytes to);

/* Bytes in a database's directory. */
struct rocks_files {
    uint64_t tables;   /* Includes files that a compaction is writing, or has replaced. */
    uint64_t flushing; /* The file that a flush is writing. */
};
struct rocks_files rocks_files_in(const char *directory);

/* Appends the names of the table files that the closed database in `directory` uses. Writes nothing
 * there. False if it cannot be opened. */
bool rocks_list_tables(const char *directory, struct buf *out_names);

struct reclaim_order {
    bool is_eager;     /* Compact even a little garbage: the node is idle, or space is needed. */
    bool needs_space;  /* Compactions are not paced. */
    bool may_batch;    /* Allows LEVEL0_BATCHED. */
    bool may_defer;    /* Allows LEVEL0_DEFERRED if there is room. Set if files are seldom read. */
    uint64_t free;     /* Bytes of the disk that a compaction may use. */
    uint64_t need;     /* Free bytes that suffice for any compaction. */
    uint64_t need_max; /* The limit of `need` as the database grows. */
    uint64_t reserve;  /* With fewer bytes free, the node refuses writes. */
    /* Keep the database's size near that of the live data. The estimate of garbage misses
     * overwritten values. So the upper levels are also compacted into the last one once they are a
     * fifth of the database, or 2 % with `is_eager`. */
    bool stays_small;
    /* With `stays_small`: compact all keys even if the estimate shows no garbage, because it may
     * have missed some. This is repeated only after another flush and a pause
     * (full_compaction_backoff.h). */
    bool is_full_compaction;
    bool has_shortage; /* This node or a peer lacks space. That pause grows only meanwhile. */
};
/* Starts compacting a range that is worth it and fits, unless such a compaction is running. While
 * less than `need` is free, RocksDB's automatic compactions are disabled, because one that hits a
 * full disk stops the engine. */
void rocks_reclaim(struct engine *engine, struct reclaim_order order);

/* The foreground load that the store's background threads yield to. Clients count as active while
 * the counts rise. */
struct rocks_foreground {
    uint64_t reads;        /* Running count of rows that the owner has read. */
    uint64_t written;      /* Running count of bytes that the owner has written. */
    unsigned disk_percent; /* The node's allowance (base/resources/disk_allowance.h). */
};
void rocks_note_foreground(struct engine *engine, struct rocks_foreground foreground);

#endif
