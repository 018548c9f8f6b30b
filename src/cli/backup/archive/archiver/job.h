/* The archiver's slow work, in a thread beside the one that follows the logs: a base, upkeep,
 * or rereading. A job prints its own errors, and never writes the catalog. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_JOB_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_JOB_H

#include "cli/backup/archive/format/objects.h"
#include "cli/backup/backup.h"

/* Of the bases from which the latest time is restored, and of the log after them. */
enum bases_state { BASES_UNKNOWN, BASES_PRESENT, BASES_LOST };

/* Upkeep looks for missing files, and packs segments. */
enum archive_task_kind { TASK_BASE, TASK_UPKEEP, TASK_REREAD };

struct archive_task {
    enum archive_task_kind kind;
    bool deletes; /* Upkeep also deletes what the catalog does not cover. */
    /* The job sets `id` and the sizes, and raises `time_ms`. Rereading has only the number. */
    struct catalog_base base;
    uint64_t previous_base;   /* To share leaderless data with; 0 = none. */
    bool checks_previous;     /* It is not used if it is damaged. */
    uint64_t map_version;     /* At base.start. A base with an older map could lack a shard. */
    uint64_t rate;            /* Of rereading, in bytes a second. */
    uint64_t known_replay_ns; /* The part of `replay_ns` that the archiver has counted. */

    bool has_succeeded;
    bool lacked_room;       /* A base has failed because the store is full. */
    uint64_t stored_size;   /* Bytes that the base has added. */
    uint64_t next_pack;     /* For the catalog, after upkeep. */
    enum bases_state bases; /* After upkeep and rereading. */
    uint64_t replay_ns;     /* After rereading: the cost of the log that it has read. */
};

struct archive_job;

/* Copies the request's client and storage options, the catalog, which must be committed, and the
 * task. NULL: no thread can be started. */
struct archive_job *archive_job_start(const struct backup_request *request,
                                      const struct archive *archive,
                                      const struct archive_task *task);
void archive_job_cancel(struct archive_job *job);
/* False if the job is still running. Otherwise it is freed. */
bool archive_job_finish(struct archive_job *job, struct archive_task *out_task);

/* The size of the Raft keyspaces in an answer of GET /v1/cluster. */
uint64_t archive_cluster_size(const json_t *cluster);

#endif
