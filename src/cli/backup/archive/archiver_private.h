/* The archiver's state. archiver.c has its loop, archiver_log.c stores what the log tracker
 * delivers, and archiver_jobs.c starts bases and upkeep.
 *
 * The tracker's positions are committed together with the entries before them, and the nodes hear
 * of them only then. So the archiver may die at any point. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_PRIVATE_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_PRIVATE_H

#include "cli/backup/archive/archiver.h"
#include "cli/backup/archive/event_names.h"
#include "cli/backup/archive/job.h"
#include "cli/backup/archive/writer.h"
#include "cli/backup/log_client.h"

/* Fields that end in `at_ms` are of the monotonic clock. */
struct archiver {
    const struct backup_request *request;
    const struct cluster_client *client;
    struct archiver_options options;
    struct archive_writer writer;
    struct catalog *catalog; /* The writer's. */
    struct cut_client cuts;
    struct log_client log;
    char name[20]; /* Of the archive, in the cluster. */
    /* After a message. Entries may have been dropped, so nothing more is committed. */
    bool has_failed;

    uint64_t changed_at_ms; /* When an entry or a base last arrived. */
    uint64_t committed_at_ms;
    uint64_t cataloged_at_ms; /* When a numbered catalog was last asked for. */
    uint64_t advanced_at_ms;  /* When the watermark last moved. */
    uint64_t hold_at_ms;
    uint64_t report_at_ms;
    bool has_advanced; /* The watermark, in the last round. */
    bool has_new_map;  /* Its members may not be known to the locator. */
    bool is_stalled;
    bool has_warned_of_clock;
    bool has_announced_range;

    struct log_tracker *tracker; /* Owned; NULL = a new one is to be started. */
    struct cluster_map *map;     /* Owned: the tracker's, before its latest change. */
    uint64_t last_read_ms;       /* Cluster time at which the last entries were served. */
    struct bytes *arguments;     /* Owned: scratch for decoding an entry. */
    struct buf flushes;          /* Encoded events, which get their names at the next commit. */
    struct event_names names;

    struct archive_job *job; /* Owned; NULL = none runs. */
    bool has_garbage;
    bool was_upkeep_last; /* Of the jobs. */
    enum bases_state bases;
    uint64_t check_at_ms;  /* When that is determined again. */
    uint64_t replaced_ms;  /* The time of the base that has replaced a lost one, or 0. */
    unsigned failed_bases; /* In a row. */
    uint64_t base_at_ms;   /* No base starts before, ... */
    uint64_t upkeep_at_ms; /* ... and no upkeep. */
};

/* archiver.c */

/* Repeats a call of the writer through an outage of the store. False: has_failed is set. */
bool archiver_store(struct archiver *archiver, int (*call)(struct archive_writer *writer));

/* archiver_log.c */

/* Starts the tracker: from the catalog's positions, or else at the present ends of the logs. */
void archiver_start_tracker(struct archiver *archiver);
/* Commits all that the tracker has delivered. False as above. */
bool archiver_commit(struct archiver *archiver);
void archiver_record_gap(struct archiver *archiver, const char *reason);
/* Ends the span if the cluster's time is now before its last watermark. True if it did. */
bool archiver_check_time(struct archiver *archiver);

/* archiver_jobs.c */

/* Commits the result of a job that has ended. */
void archiver_finish_job(struct archiver *archiver);
/* Before the logs are read: starts the upkeep of a resumed archive, even if its store is full. */
void archiver_start_first_job(struct archiver *archiver);
void archiver_start_job(struct archiver *archiver);

#endif
