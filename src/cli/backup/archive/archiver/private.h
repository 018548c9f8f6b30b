/* The internal state of the archiver (`quorate backup --follow`), shared by its files. archiver.c
 * has the main loop, log.c stores what the log tracker delivers, job_control.c starts the
 * background jobs (base backups, upkeep and rereading), and expiry.c lets bases expire.
 *
 * The log tracker reads the nodes' logs. Its watermark is the time before which all acknowledged
 * writes have been read. Its positions are committed together with the entries before them, and
 * only then reported to the nodes. So the archiver may die at any point without losing entries.
 */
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

/* Fields that end in `at_ms` are times of the monotonic clock. */
struct archiver {
    const struct backup_request *request;
    const struct cluster_client *client;
    struct archiver_options options;
    struct archive_writer writer;
    struct catalog *catalog; /* Points to the writer's catalog. */
    struct snapshot_client snapshots;
    struct log_client log;
    char name[20]; /* The archive's name in the cluster. */
    /* A fatal error was printed. Entries may have been dropped, so nothing more is committed. */
    bool has_failed;

    uint64_t changed_at_ms; /* When an entry or a base last arrived. */
    uint64_t committed_at_ms;
    uint64_t committed_ms;    /* The last restorable time of the last commit; 0 = none. */
    uint64_t cataloged_at_ms; /* When a numbered catalog was last stored. */
    uint64_t advanced_at_ms;  /* When the watermark last moved. */
    uint64_t hold_at_ms;
    uint64_t report_at_ms;
    bool has_advanced; /* The watermark advanced in the last round. */
    bool has_new_map;  /* The map has changed, so the locator may not know all members. */
    bool is_stalled;
    bool has_warned_of_clock;
    bool has_catalog_failed; /* The last attempt to store a numbered catalog failed. */
    bool has_announced_range;

    struct log_tracker *tracker; /* Owned; NULL if a new one must be started. */
    /* Owned: a copy of the tracker's cluster map, to compare the next one with. */
    struct cluster_map *map;
    uint64_t last_read_ms;  /* Cluster time at which the last entries were served. */
    uint64_t write_read_ms; /* The latest such time of an entry that may hold a write. */
    uint64_t write_count;   /* Such entries that this process has read. */
    /* The earliest time of a command since the logs were last read to their ends; 0 = none. */
    uint64_t earliest_entry_ms;
    uint64_t resumed_ms; /* The watermark from which the tracker resumed. */
    /* Time of a command that lies before `resumed_ms`, showing a clock step back; 0 = none. */
    uint64_t rewound_ms;
    struct bytes *arguments; /* Owned: scratch for decoding an entry. */
    /* Encoded flush events, which get their keyspace names at the next commit. */
    struct buf flushes;
    struct event_names names;

    struct archive_job *job; /* Owned: the running base or upkeep job, or NULL. */
    bool has_garbage;
    bool was_upkeep_last; /* The last job started was upkeep, not a base. */
    enum bases_state bases;
    uint64_t check_at_ms;  /* When upkeep next checks the state in `bases`. */
    uint64_t replaced_ms;  /* The time of the base that has replaced a lost one, or 0. */
    unsigned failed_bases; /* Consecutive failures. */
    uint64_t base_at_ms;   /* The earliest start of the next base. */
    uint64_t upkeep_at_ms; /* The earliest start of the next upkeep. */

    uint64_t explain_at_ms;    /* The earliest time for the next warning about a full store. */
    uint64_t room_at_ms;       /* The earliest time for the next deletion in a full store. */
    uint64_t uncommitted_base; /* A base in the catalog whose commit is under way; 0 = none. */
    uint64_t replay_ns;        /* Estimated time to replay the log seen since the last full base. */
    uint64_t replay_before_ns; /* The part of `replay_ns` before the base being taken. */

    struct archive_job *reread; /* Owned: the running reread job, or NULL. Runs beside `job`. */
    uint64_t reread_at_ms;
    /* Until then, announcing the restorable times waits for the first reread. */
    uint64_t announce_at_ms;

    struct archive_health health;
    bool has_health_failed;

    struct retention retention;
    uint64_t boot;             /* The id of this process's monotonic clock. */
    uint64_t retention_number; /* The number of the newest stored retention object. */
    bool is_retention_unsaved; /* Something other than the bases' ages has changed. */
    uint64_t retention_saved_at_ms;
    uint64_t retention_retry_at_ms; /* 0 = the last save has succeeded. */
    uint64_t remind_at_ms;          /* When to warn again of a pending retention period. */
};

/* archiver.c */

/* Retries a call of the writer until the store works again. Returns false, with has_failed set, if
 * it gives up. */
bool archiver_store(struct archiver *archiver, int (*call)(struct archive_writer *writer));

/* log.c */

/* Starts the tracker: from the catalog's positions, or else at the present ends of the logs. */
void archiver_start_tracker(struct archiver *archiver);
/* Commits everything that the tracker has delivered. Returns false, with has_failed set, on
 * failure. */
bool archiver_commit(struct archiver *archiver);
/* Stores a numbered catalog. Call it directly after a commit. A
 * failure is only a warning. `is_final` records that this archiver commits nothing more. */
void archiver_store_catalog(struct archiver *archiver, bool is_final);
void archiver_record_gap(struct archiver *archiver, const char *reason);
/* Ends the archive's current span if cluster time has gone back before its last watermark. Returns
 * whether it did. */
bool archiver_check_time(struct archiver *archiver);

/* job_control.c */

/* Commits the result of a job that has ended. */
void archiver_finish_job(struct archiver *archiver);
/* Loads the retention, and starts checking a resumed archive. Call it before reading the logs. */
void archiver_start_first_job(struct archiver *archiver);
void archiver_start_job(struct archiver *archiver);
/* Frees space in a full store by deleting garbage, or else the oldest expired base with its log.
 * Commits nothing. Returns true if the failed write is worth retrying at once. */
bool archiver_make_room(struct archiver *archiver, const atomic_bool *is_cancelled);
/* Updates the health file. Call it after each round, and after each failed write. */
void archiver_report_health(struct archiver *archiver, bool has_progress);
void archiver_clear_health(struct archiver *archiver);

/* expiry.c */

/* Loads the retention, applies the options to it, and announces it. Prints an error and returns
 * false on failure. */
bool archiver_open_retention(struct archiver *archiver);
/* Stores the retention if it has changed, or if saving the bases' ages is due. A failure is only a
 * warning. */
void archiver_save_retention(struct archiver *archiver, bool is_urgent);
/* Removes the expired bases from the catalog, and logs each. */
void archiver_expire(struct archiver *archiver);
/* Counts the bases to delete next when the store is full (retention_spare_count). */
size_t archiver_spare_bases(struct archiver *archiver);
void archiver_drop_spare_bases(struct archiver *archiver);
/* Tells the operator, at most hourly, how to free a full store in which nothing can be deleted. */
void archiver_explain_full_store(struct archiver *archiver);

#endif
