/* The archiver's state. archiver.c has its loop, log.c stores what the log tracker
 * delivers, job_control.c starts bases, upkeep and rereading, and expiry.c lets bases
 * expire.
 *
 * The tracker's positions are committed together with the entries before them, and the nodes hear
 * of them only then. So the archiver may die at any point. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_PRIVATE_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_PRIVATE_H

#include "cli/backup/archive/archiver/archiver.h"
#include "cli/backup/archive/archiver/event_names.h"
#include "cli/backup/archive/archiver/health.h"
#include "cli/backup/archive/archiver/job.h"
#include "cli/backup/archive/archiver/log_client.h"
#include "cli/backup/archive/retention.h"
#include "cli/backup/archive/writer.h"

#include <stdatomic.h>

/* Fields that end in `at_ms` are of the monotonic clock. */
struct archiver {
    const struct backup_request *request;
    const struct cluster_client *client;
    struct archiver_options options;
    struct archive_writer writer;
    struct catalog *catalog; /* The writer's. */
    struct snapshot_client snapshots;
    struct log_client log;
    char name[20]; /* Of the archive, in the cluster. */
    /* After a message. Entries may have been dropped, so nothing more is committed. */
    bool has_failed;

    uint64_t changed_at_ms; /* When an entry or a base last arrived. */
    uint64_t committed_at_ms;
    uint64_t committed_ms;    /* The last restorable time of the last commit; 0 = none. */
    uint64_t cataloged_at_ms; /* When a numbered catalog was last stored. */
    uint64_t advanced_at_ms;  /* When the watermark last moved. */
    uint64_t hold_at_ms;
    uint64_t report_at_ms;
    bool has_advanced; /* The watermark, in the last round. */
    bool has_new_map;  /* Its members may not be known to the locator. */
    bool is_stalled;
    bool has_warned_of_clock;
    bool has_catalog_failed; /* The last attempt to store a numbered one. */
    bool has_announced_range;

    struct log_tracker *tracker; /* Owned; NULL = a new one is to be started. */
    struct cluster_map *map;     /* Owned: the tracker's, before its latest change. */
    uint64_t last_read_ms;       /* Cluster time at which the last entries were served. */
    /* The earliest time of a command since the logs were last read to their ends; 0 = none. */
    uint64_t earliest_entry_ms;
    uint64_t resumed_ms;     /* The watermark from which the tracker resumed. */
    uint64_t rewound_ms;     /* The time of a later command that lies before it; or 0. */
    struct bytes *arguments; /* Owned: scratch for decoding an entry. */
    struct buf flushes;      /* Encoded events, which get their names at the next commit. */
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

    uint64_t explain_at_ms;    /* A full store is not explained again before. */
    uint64_t room_at_ms;       /* No deletion in a full store is tried before. */
    uint64_t uncommitted_base; /* It is in the catalog, and its commit is under way; 0 = none. */
    uint64_t replay_ns;        /* The cost of the log after the last full base, as far as seen. */
    uint64_t replay_before_ns; /* Of the log before the base that is being taken. */

    struct archive_job *reread; /* Owned; NULL = none runs. It runs beside `job`. */
    uint64_t reread_at_ms;
    uint64_t announce_at_ms; /* Until then, the announcement waits for the first rereading. */

    struct archive_health health;
    bool has_health_failed;

    struct retention retention;
    uint64_t boot;             /* Of its clock. */
    uint64_t retention_number; /* Of the newest stored object. */
    bool is_retention_unsaved; /* More than its ages has changed. */
    uint64_t retention_saved_at_ms;
    uint64_t retention_retry_at_ms; /* 0 = the last save has succeeded. */
    uint64_t remind_at_ms;          /* Of a pending retention. */
};

/* archiver.c */

/* Repeats a call of the writer through an outage of the store. False: has_failed is set. */
bool archiver_store(struct archiver *archiver, int (*call)(struct archive_writer *writer));

/* log.c */

/* Starts the tracker: from the catalog's positions, or else at the present ends of the logs. */
void archiver_start_tracker(struct archiver *archiver);
/* Commits all that the tracker has delivered. False as above. */
bool archiver_commit(struct archiver *archiver);
/* Directly after a commit: stores a numbered catalog, if the format has them. A failure is a
 * warning. `is_final`: this archiver commits nothing more. */
void archiver_store_catalog(struct archiver *archiver, bool is_final);
void archiver_record_gap(struct archiver *archiver, const char *reason);
/* Ends the span if the cluster's time has gone back behind its last watermark. True if it did. */
bool archiver_check_time(struct archiver *archiver);

/* job_control.c */

/* Commits the result of a job that has ended. */
void archiver_finish_job(struct archiver *archiver);
/* Before the logs are read: loads the retention, and starts to check a resumed archive. */
void archiver_start_first_job(struct archiver *archiver);
void archiver_start_job(struct archiver *archiver);
/* When the store is full: deletes garbage, or else the oldest expired base with its log. It commits
 * nothing. True if the write is worth repeating at once. */
bool archiver_make_room(struct archiver *archiver, const atomic_bool *is_cancelled);
/* After each round, and after each write that has failed. */
void archiver_report_health(struct archiver *archiver, bool has_progress);
void archiver_clear_health(struct archiver *archiver);

/* expiry.c */

/* Loads the retention, applies the options to it, and announces it. False after a message. */
bool archiver_open_retention(struct archiver *archiver);
/* Stores it if it has changed, or its ages are due. A failure is a warning. */
void archiver_save_retention(struct archiver *archiver, bool is_urgent);
/* Removes the expired bases from the catalog, and logs each. */
void archiver_expire(struct archiver *archiver);
/* The bases that a full store gives up next (retention_spare_count). */
size_t archiver_spare_bases(struct archiver *archiver);
void archiver_drop_spare_bases(struct archiver *archiver);
/* Tells the operator, at most hourly, how to free a full store in which nothing can be deleted. */
void archiver_explain_full_store(struct archiver *archiver);

#endif
