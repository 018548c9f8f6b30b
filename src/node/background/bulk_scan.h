/* Reads a shard for a background job, away from the event loop (docs/internals/background.md).
 *
 * A job requests one *slice* (a bounded piece of reading) at a time. When the pacer, which limits
 * the rate of background work, allows it, a worker thread runs the job's `read` on a snapshot, and
 * the job gets the result in a later turn.
 *
 *     idle -- request --> queued -- begin --> running: read -- end --> idle
 *
 * A *pinned* scan reads one snapshot throughout. An unpinned scan takes a new snapshot for each
 * slice, right after `begin`, so the replica state that `begin` records matches exactly the rows
 * that `read` sees.
 */
#ifndef Q_NODE_BACKGROUND_BULK_SCAN_H
#define Q_NODE_BACKGROUND_BULK_SCAN_H

#include "node/background/pacer.h"
#include "node/env.h"

struct bulk_scan;
struct bulk_scans;

/* A job's callbacks. None is called from within a bulk_scan_* function. `begin` and `end` may
 * request another slice, or free any scan; `begin` must then return false. */
struct bulk_scan_ops {
    /* Runs in the event loop; may be NULL. Returns false if the slice is no longer wanted. */
    bool (*begin)(void *owner);
    /* Runs in a worker thread. It may use only `view`, and state that the event loop leaves alone
     * while the slice runs. Only a pinned scan may keep iterators and values for the next slice. */
    int (*read)(void *owner, struct engine *view);
    /* Runs in the event loop, with the result of `read`. If that is Q_ECORRUPT, the node has
     * already been marked as failed. JOB_PRELOAD is the exception: no request needs the rows that
     * it reads, so its errors do not stop the node. */
    void (*end)(void *owner, int err);
};

/* For bulk_scan_request: the slice waits for as long as the pacer says. */
#define BULK_SCAN_PATIENT UINT32_MAX

/* `ops` and `owner` are borrowed. The caller owns the result. */
struct bulk_scan *bulk_scan_new(const struct node_context *ctx,
                                enum background_job job,
                                const struct bulk_scan_ops *ops,
                                void *owner);
/* Cancels any slice and frees the scan. The job must have released its iterators and values. */
void bulk_scan_free(struct bulk_scan *scan);
/* Takes one snapshot for all slices. Returns a borrowed view of the snapshot. */
struct engine *bulk_scan_pin(struct bulk_scan *scan);
/* Queues a slice, unless one is running. It waits at most `wait_ms` for the pacer; a second request
 * can only shorten that. */
void bulk_scan_request(struct bulk_scan *scan, uint32_t wait_ms);
/* Drops the slice without calling `end`. A running `read` fails at its next row, and this waits for
 * it to return, so the job must discard the state that `read` works on. */
void bulk_scan_cancel(struct bulk_scan *scan);
void bulk_scan_set_urgency(struct bulk_scan *scan, unsigned urgency);
/* Makes the next slice due no earlier than `until_ms`. */
void bulk_scan_rest(struct bulk_scan *scan, uint64_t until_ms);
/* Reports to the memory ledger that the job keeps `size` bytes between its slices, until the next
 * call or bulk_scan_free. */
void bulk_scan_reserve(struct bulk_scan *scan, uint64_t size);
bool bulk_scan_is_idle(const struct bulk_scan *scan);
/* True from the return of `begin` to the call of `end`. */
bool bulk_scan_is_running(const struct bulk_scan *scan);

/* For `begin`: whether `wait_ms` ran out before the pacer allowed the slice. Such a slice should be
 * small. */
bool bulk_scan_is_early(const struct bulk_scan *scan);
/* For `read`: whether the slice has read as much as the pacer suggests. */
bool bulk_scan_is_full(const struct bulk_scan *scan);
/* For `read`: charges the `size` bytes that the slice will send to the job's rate, instead of the
 * bytes read. */
void bulk_scan_set_output(struct bulk_scan *scan, size_t size);
/* For `end`: counts `size` bytes that the slice read from files other than the engine's. */
void bulk_scan_count_file_bytes(struct bulk_scan *scan, uint64_t size);
/* For `end`, after an error: the engine's text about it. Borrowed until the next slice. */
const char *bulk_scan_error_text(const struct bulk_scan *scan);
/* Counts, for metrics, a case in which the event loop gave up waiting for a slice and read the rows
 * itself. */
void bulk_scan_count_expired_hold(struct bulk_scan *scan);

/* ---- all scans of a node ---- */

struct bulk_scan_totals {
    uint64_t slices;
    uint64_t file_bytes;
    uint64_t cpu_us;
    uint64_t expired_holds;
};

struct bulk_scans *bulk_scans_new(struct node_context *ctx);
/* All scans must have been freed. */
void bulk_scans_free(struct bulk_scans *scans);
/* Calls `end` for the slices that have been read. */
void bulk_scans_finish(struct bulk_scans *scans);
/* Begins the slices that are due, in the order of their requests. */
void bulk_scans_start(struct bulk_scans *scans);
/* Returns when bulk_scans_finish or bulk_scans_start next has work; UINT64_MAX = not before a
 * request, or the end of a read. */
uint64_t bulk_scans_deadline(const struct bulk_scans *scans);
/* Called by the fetcher (the worker threads) when a slice's `run` has ended. */
void bulk_scans_fetched(struct fetch *fetch);
/* The bytes that jobs and running slices have reserved. */
uint64_t bulk_scans_memory(const struct bulk_scans *scans);
struct bulk_scan_totals bulk_scans_totals(const struct node_context *ctx);

#endif
