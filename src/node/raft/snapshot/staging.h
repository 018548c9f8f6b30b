/* Stages a received snapshot on disk: turns its chunks into part files, and has the engine ingest
 * them.
 *
 *   snapshots/part-N     the rows, in the engine's format (store/ingester.h)
 *   snapshots/progress   the complete parts (parts.h): a restart resumes after them
 *   snapshots/ingest     written once all parts are verified: startup must install them
 *
 * The old state is untouched until `ingest` is durable. After startup, all reading, writing and
 * syncing happens in jobs of the ingester's worker thread. Parts are verified after a restart, and
 * again after the last chunk.
 */
#ifndef Q_NODE_RAFT_SNAPSHOT_STAGING_H
#define Q_NODE_RAFT_SNAPSHOT_STAGING_H

#include "node/raft/snapshot/parts.h"

enum staging_phase {
    STAGING_RECEIVING,
    STAGING_CLEARING, /* From here on the installation cannot be abandoned. */
    STAGING_INGESTING,
    STAGING_INGESTED
};

struct staging_status {
    enum staging_phase phase;
    int failure;        /* Error of a job; it stays until staging_reset. */
    size_t queued_size; /* Bytes of the chunks that are not written yet. */
    bool is_busy;       /* staging_poll has more to do. */
};

struct staging;

/* The caller owns the result. */
struct staging *staging_new(struct node_context *ctx);
/* Waits for the running job. The files stay for the next start. */
void staging_free(struct staging *staging);

/* At startup: completes an interrupted installation, and returns its errors. `out_progress` is the
 * stream that can be resumed, or has index 0. */
int staging_recover(struct staging *staging, struct snapshot_progress *out_progress);
/* Discards what is staged. Must not be called between the last chunk and STAGING_INGESTED, unless a
 * job has failed in STAGING_RECEIVING. */
void staging_reset(struct staging *staging);
/* Queues a copy of the next chunk. `after` is the position that follows it. */
void staging_add(struct staging *staging,
                 const struct snapshot_data *chunk,
                 const struct snapshot_progress *after);
/* Takes the result of a finished job, and starts the next one. After a damaged part, it discards
 * that part and all later chunks, sets `out_position` to the part's start, and returns true. */
bool staging_poll(struct staging *staging, struct snapshot_progress *out_position);
uint64_t staging_deadline(const struct staging *staging);
struct staging_status staging_status(const struct staging *staging);

#endif
