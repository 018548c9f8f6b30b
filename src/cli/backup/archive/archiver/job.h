/* Runs the archiver's slow work in a thread beside the one that follows the logs. A job takes a
 * base backup, does upkeep, or rereads stored data to detect damage. A job prints its own errors,
 * and never writes the archive's catalog. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_JOB_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_JOB_H

#include "cli/backup/archive/format/objects.h"
#include "cli/backup/backup.h"

/* Whether the bases needed to restore the latest time, and the log after them, are intact. */
enum bases_state { BASES_UNKNOWN, BASES_PRESENT, BASES_LOST };

/* Upkeep looks for missing files, and packs segments. */
enum archive_task_kind { TASK_BASE, TASK_UPKEEP, TASK_REREAD };

struct archive_task {
    enum archive_task_kind kind;
    bool deletes; /* Upkeep also deletes the objects that the catalog does not cover. */
    /* The base to take. The job sets `id` and the sizes, and raises `time_ms`. For rereading, only
     * `number` is set. */
    struct catalog_base base;
    uint64_t previous_base; /* A base with which to share leaderless data; 0 = none. */
    bool checks_previous;   /* Verify `previous_base` first, and do not use it if it is damaged. */
    /* The cluster map's version when the log ended at base.start. The base must be taken with at
     * least this version, or it could lack a shard. */
    uint64_t map_version;
    uint64_t rate;            /* For rereading: bytes per second. */
    uint64_t known_replay_ns; /* The part of `replay_ns` that the archiver has counted. */

    bool has_succeeded;
    bool lacked_room;       /* A base has failed because the store is full. */
    uint64_t stored_size;   /* Bytes that the base has added. */
    uint64_t next_pack;     /* Set by upkeep: the new value of the catalog's `next_pack`. */
    enum bases_state bases; /* Set by upkeep and rereading. */
    uint64_t replay_ns; /* Set by rereading: the estimated time to replay the log that was read. */
};

struct archive_job;

/* Starts a job. Copies the request's client and storage options, the catalog, which must be
 * committed, and the task. Returns NULL if no thread can be started. */
struct archive_job *archive_job_start(const struct backup_request *request,
                                      const struct archive *archive,
                                      const struct archive_task *task);
void archive_job_cancel(struct archive_job *job);
/* Returns false if the job is still running. Otherwise stores its result in *out_task, and frees
 * the job. */
bool archive_job_finish(struct archive_job *job, struct archive_task *out_task);

/* Returns the total size of the Raft keyspaces in an answer of GET /v1/cluster. */
uint64_t archive_cluster_size(const json_t *cluster);

#endif
