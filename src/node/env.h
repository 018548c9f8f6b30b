/* The node's interface to the outside world: clocks, peers, files and the storage engine. The
 * server supplies one implementation, the simulator another.
 *
 * The simulator cannot inject faults into the code that implements this interface, so the interface
 * stays small. All calls come from the node's own thread, and return at once.
 */
#ifndef Q_NODE_ENV_H
#define Q_NODE_ENV_H

#include "base/ids.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "store/engine.h"
#include "store/file.h"

struct cache_loader;
struct wal_scan;

/* A disk read for a worker thread: either a block to load into the engine's cache, or a slice (one
 * bounded step) of a background scan. The node owns the struct. */
struct fetch {
    struct list link; /* For the fetcher's use, from `start` until router_fetched. */
    struct engine_miss miss;
    size_t ahead;    /* Bytes of the rows after `miss` to read ahead. */
    bool has_failed; /* Set by the fetcher. */
    /* Set only for a slice of a bulk scan (node/background/bulk_scan.h). The fetcher then calls
     * `run` instead of reading `miss`. */
    void (*run)(struct fetch *fetch);
    bool is_early; /* The slice began before the pacer (rate limiter) allowed it. */
    bool may_rest; /* The slice should leave its core to other threads, half of the time. */
    /* The fetcher sets the remaining fields. */
    void (*rest)(struct fetch *fetch); /* Called often by `run`; may sleep. May be NULL. */
    uint64_t rested_us;
    bool is_running;
    uint64_t cpu_us;
    uint64_t disk_us;    /* Time spent waiting for the disk. */
    uint64_t file_bytes; /* Bytes read from data files. */
};

/* Reads the disk away from the node's thread (node/router/read/async_read.h). */
struct fetcher {
    void *context;
    /* Whether the disk is slow enough that reads should be tried without I/O first. */
    bool (*is_slow)(void *context);
    /* Between begin_try and end_try, engine reads may fail with Q_EAGAIN instead of waiting for the
     * disk; iterators must be freed before end_try. end_try returns true if a read failed that way:
     * `out_miss` is then borrowed until the next try. */
    void (*begin_try)(void *context);
    bool (*end_try)(void *context, struct engine_miss *out_miss);
    /* Starts the fetch, and calls router_fetched when it has ended. */
    void (*start)(void *context, struct fetch *fetch);
    /* Cancels a started slice, without calling router_fetched. Waits for `run` if it has begun. */
    void (*cancel)(void *context, struct fetch *fetch);
};

struct env {
    void *context;
    /* The data directory and the storage engine below it. Borrowed by the node. */
    struct files *files;
    struct engine *engine;
    struct cache_loader *cache_loader; /* Borrowed: the loader of `engine`; NULL = no cache. */
    const struct fetcher *fetcher;     /* Borrowed. NULL = reads wait in the node's thread. */
    struct memory_ledger
        *ledger; /* Borrowed (base/resources/ledger.h). NULL = nothing waits for memory. */
    /* CLOCK_BOOTTIME-like milliseconds; never goes back. */
    uint64_t (*monotonic_ms)(void *context);
    /* Milliseconds since 1970; may jump. Only hybrid logical clocks and request ids look at it. */
    uint64_t (*wall_ms)(void *context);
    /* CPU time of the node's thread. May be NULL: then only steps limit a script. */
    uint64_t (*cpu_ms)(void *context);
    /* Starts a message to a peer: append its body to the result, then call peer_end. NULL when the
     * peer cannot take it now (not connected, queue full): the message is lost, as in any network.
     */
    struct buf *(*peer_begin)(void *context, node_id to);
    /* Like peer_begin, on the separate control connection (node/links/channels.h). May be NULL. */
    struct buf *(*peer_begin_control)(void *context, node_id to);
    void (*peer_end)(void *context, node_id to);
    /* Called after wal_job_begin has succeeded. The host writes and syncs the log job, then calls
     * node_log_done. */
    void (*log_start)(void *context);
    /* Asks the host to call wal_scan_run, and then log_sender_read_done. One read runs at a time.
     * May be NULL: then no log is retained, and a follower that needs entries no longer in memory
     * gets a snapshot. */
    void (*log_read_start)(void *context, struct wal_scan *scan);
    /* Sends the queued messages and starts the log job now, instead of at the end of the turn. May
     * call node_peer_changed. */
    void (*flush)(void *context);
};

#endif
