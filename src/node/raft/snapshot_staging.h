/* The receiver's disk: turns the chunks of one snapshot into part files, and has them ingested.
 *
 *   snapshots/part-N     the rows, in the engine's format (store/ingester.h)
 *   snapshots/progress   the position after the last complete part: a restart resumes there
 *   snapshots/ingest     the same record once all parts are there: a start must install them
 *
 * The old state is untouched until `ingest` is durable. After the node's start, all writing and
 * syncing happens in jobs of the ingester's worker.
 */
#ifndef Q_NODE_RAFT_SNAPSHOT_STAGING_H
#define Q_NODE_RAFT_SNAPSHOT_STAGING_H

#include "node/raft/snapshot_message.h"

/* A stream, and a position in it. */
struct snapshot_progress {
    group_id group;
    node_id from;
    uint64_t from_incarnation;
    uint64_t id;
    raft_index index;
    raft_term index_term;
    uint32_t sequence; /* Of the next chunk. */
    uint32_t part_count;
    uint64_t size;     /* Compressed bytes of the chunks so far. */
    uint64_t checksum; /* Of those chunks. */
    uint64_t spent_ms; /* How long they took to arrive, without pauses. */
};

enum staging_phase {
    STAGING_RECEIVING,
    STAGING_CLEARING, /* From here on the installation cannot be abandoned. */
    STAGING_INGESTING,
    STAGING_INGESTED
};

struct staging_status {
    enum staging_phase phase;
    int failure;        /* Of a job; it stays until staging_reset. */
    uint32_t durable;   /* The first chunk that a restart would lose. */
    size_t queued_size; /* Bytes of the chunks that are not written yet. */
    bool is_busy;       /* staging_poll has more to do. */
};

struct staging;

/* The caller owns the result. */
struct staging *staging_new(struct node_context *ctx);
/* Waits for the running job. The files stay for the next start. */
void staging_free(struct staging *staging);

/* At a start: completes an interrupted installation, and returns its errors. `out_progress` is the
 * stream that can be resumed, or has index 0. */
int staging_recover(struct staging *staging, struct snapshot_progress *out_progress);
/* Discards what is staged. Not between the last chunk and STAGING_INGESTED, unless a job has failed
 * in STAGING_RECEIVING. */
void staging_reset(struct staging *staging);
/* Queues a copy of the next chunk. `after` is the position that follows it. */
void staging_add(struct staging *staging,
                 const struct snapshot_data *chunk,
                 const struct snapshot_progress *after);
/* Takes the result of a finished job, and starts the next one. */
void staging_poll(struct staging *staging);
uint64_t staging_deadline(const struct staging *staging);
struct staging_status staging_status(const struct staging *staging);

#endif
