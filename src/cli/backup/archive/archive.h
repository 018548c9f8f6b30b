/* Reads an archive: the base backups and the log that `quorate backup --follow` writes for
 * point-in-time restore (docs/formats/archive.md). An archive may be read while it is written.
 *
 * The log is stored in numbered segments. A span is a period that the log covers without a gap, and
 * the catalog lists the spans and bases. A full base covers all keyspaces; other bases cover only
 * the leaderless ones.
 *
 * Times are milliseconds since 1970, by the cluster's clock. After any result but Q_OK,
 * archive_error names the cause, and the object if one is at fault.
 */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVE_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVE_H

#include "base/bytes.h"
#include "base/ids.h"

#define ARCHIVE_ERROR_SIZE  1200
#define ARCHIVE_FOLDER_SIZE 32
#define ARCHIVE_TIME_SIZE   32
#define ARCHIVE_LATEST      UINT64_MAX /* As a time: the latest restorable one. */
#define ARCHIVE_ANY_SPAN    UINT64_MAX

struct archive;
struct archive_cursor;
struct object_store;

/* Whether the store holds an archive rather than a backup or a series. */
bool archive_exists(struct object_store *store);
/* Reads the catalog, and borrows the store. Returns NULL on failure, with a message in `error`. */
struct archive *archive_open(struct object_store *store, char error[ARCHIVE_ERROR_SIZE]);
void archive_close(struct archive *archive);
const char *archive_error(const struct archive *archive);
/* Returns a warning if the archive may have lost data beyond its present end, and otherwise
 * NULL. */
const char *archive_end_warning(const struct archive *archive);

/* Formats a time as in "2026-12-30T13:31:00.123Z", and returns `out`. */
const char *archive_time_text(uint64_t time_ms, char out[ARCHIVE_TIME_SIZE]);

/* The bases and segments that a restore to the time `at_ms` needs. */
struct archive_plan {
    uint64_t at_ms;
    /* The folder of a full base, whose Raft shards are raw rows snapshotted before `at_ms`. A shard
     * that the base lacks began empty, and the log has it from index 1. */
    char base[ARCHIVE_FOLDER_SIZE];
    /* The folder of the last backup of the leaderless keyspaces before `at_ms`. It may equal
     * `base`. */
    char leaderless_base[ARCHIVE_FOLDER_SIZE];
    uint64_t leaderless_ms;
    uint64_t complete_ms; /* The last time before the next gap. */
    uint64_t first_segment;
    uint64_t end_segment; /* One past the last segment before the next gap. */
    uint64_t span;
    uint64_t base_number; /* The number of `base`. */
    uint64_t base_ms;     /* The first time that `base` restores. */
    /* The first time after `at_ms` that a later full base restores; 0 = none.
     * A restore to that time needs neither `base` nor any segment before the later base. */
    uint64_t next_base_ms;
    /* A cursor passes a damaged or missing segment if a later one shows that it was empty. */
    bool skips_empty;
};

struct archive_query {
    uint64_t at_ms;
    uint64_t span; /* A span number from `quorate backup --list`, or ARCHIVE_ANY_SPAN. */
    /* Only full bases with a lower number are used; 0 = any. */
    uint64_t below_base;
};

/* Plans a restore. Returns Q_ENOTFOUND if the time cannot be restored (the error names the nearest
 * times that can), or if there is no such span or older base. Returns Q_EINVAL if the cluster's
 * clock showed the time more than once (the error lists the spans to choose from). */
int archive_plan_query(struct archive *archive,
                       const struct archive_query *query,
                       struct archive_plan *out_plan);
/* Calls archive_plan_query for any span and any base. */
int archive_plan(struct archive *archive, uint64_t at_ms, struct archive_plan *out_plan);
/* Whether a restore of the time must name a span, because the cluster's clock went back. */
bool archive_needs_span(const struct archive *archive, uint64_t at_ms);

/* A committed entry of the log of a shard, or of group 0. */
struct archive_entry {
    group_id shard;
    uint64_t index;
    uint64_t term;
    hlc_time hlc;
    uint8_t kind; /* An enum raft_entry_kind. */
    struct bytes payload;
    uint64_t read_at_ms; /* When a node served the entry to the archiver. */
};

enum archive_item_kind {
    /* A shard's entries have consecutive indexes, and may begin before the base's. Different shards
     * come in no particular order. */
    ARCHIVE_ENTRY,
    ARCHIVE_WATERMARK, /* All writes acknowledged before `time_ms` have been returned. */
    /* The replicas of `entry.shard` have computed `hash` for the earlier checksum entry at
     * `entry.index`. Only in format 2. */
    ARCHIVE_CHECKSUM,
    ARCHIVE_END
};

/* The item's payload is valid until the next call of archive_cursor_next. */
struct archive_item {
    enum archive_item_kind kind;
    struct archive_entry entry;
    uint64_t time_ms;
    uint64_t hash;
};

/* Reads the log from the plan's base on, also beyond its time. Several cursors may be open, and
 * each holds one segment: a few MiB, or the largest entry. Cannot fail. */
struct archive_cursor *archive_cursor_new(struct archive *archive, const struct archive_plan *plan);
/* A segment is verified before its first item is returned. */
int archive_cursor_next(struct archive_cursor *cursor, struct archive_item *out_item);
void archive_cursor_free(struct archive_cursor *cursor);

#endif
