/* Rebuilds a cluster's state from an archive: loads a base (a full backup in the archive) into a
 * temporary engine, and replays the archived log on top of it. */
#ifndef Q_SERVER_RESTORE_AT_ARCHIVE_REPLAY_H
#define Q_SERVER_RESTORE_AT_ARCHIVE_REPLAY_H

#include "cli/backup/archive/archive.h"
#include "cli/connect/cluster_client.h"
#include "cli/text/progress.h"
#include "node/offline/replay/replay.h"
#include "server/restore_at/scratch_engine.h"
#include "server/restore_at/scratch_space.h"
#include "server/restore_at/source_check.h"

#include <jansson.h>

/* An id that no keyspace has: only group 0 is replayed. */
#define KEYSPACE_ONLY_ROOT UINT32_MAX
/* A clock error above this causes a warning. */
#define CLOCK_ERROR_MS_MAX 1000

/* Which part of the archive could not be read. A plan with another base or time may avoid it. */
enum failed_part { FAILED_OTHER, FAILED_BASE, FAILED_LOG };

struct archive_replay {
    /* Inputs; all borrowed. */
    struct archive *archive; /* NULL for a base alone, which has no log and no plan. */
    const struct archive_plan *plan;
    const struct object_store *base;
    const json_t *base_manifest;
    const char *scratch_parent;
    const struct cluster_client *client;
    uint64_t until_ms; /* REPLAY_ALL_TIMES = up to the last moment that all shards have reached. */
    bool keeps_uneven_end; /* With REPLAY_ALL_TIMES: all entries are replayed instead. */
    /* Outputs. */
    struct scratch_engine scratch;
    struct replay *replay;
    struct source_check *check;
    struct source_result compared;
    /* The cluster's clock was ahead at `until_ms`. Some writes from before that time then have
     * later timestamps, and are left out. */
    bool was_clock_ahead;
    /* With REPLAY_ALL_TIMES: by how long some shard's writes go on after the restored moment. */
    uint64_t overrun_ms;
    char error[ARCHIVE_ERROR_SIZE];
    enum failed_part failed_part;
    keyspace_id keyspace;  /* The keyspace of the last run. */
    uint64_t watermark_ms; /* The last watermark read: the log is complete up to this time. */
    /* Private. */
    struct scratch_space space;
    struct progress progress;
    uint64_t bytes_read;
    uint64_t base_size;
    uint64_t write_read_ms;  /* The latest cluster time at which the archiver read a write. */
    struct bytes *arguments; /* Owned during replay_log: scratch for decoding an entry. */
    group_id loading;
    bool has_engine_failed;
};

/* Replays one keyspace, or all with KEYSPACE_NONE, replacing any earlier result. After false,
 * `error` says why. */
bool archive_replay_run(struct archive_replay *run, keyspace_id keyspace);
/* Sets `failed_part` after a read error. If the object store did not answer, no part is at
 * fault. */
void archive_replay_blame(struct archive_replay *run, enum failed_part part, int err);
void archive_replay_deinit(struct archive_replay *run);

#endif
