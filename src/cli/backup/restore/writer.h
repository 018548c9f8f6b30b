/* Turns the records of a backup into commands and sends them in batches, for `quorate restore`.
 *
 * Strings are written with SET, which may be repeated. Lists are written with RPUSH and a REQID,
 * and each command of a list waits for the previous one, so neither a retry nor an unknown outcome
 * duplicates or reorders elements. When a whole restore is repeated, a list is deleted first.
 *
 * Sorted sets use ZADD, streams Q.XRESTORE, large bitmaps Q.BITRESTORE and the times of fields
 * HPEXPIREAT, all of which may be repeated in any order.
 *
 * Siblings, sets and hashes of leaderless keyspaces use Q.RESTORE, which is idempotent and has no
 * limits.
 *
 * The session turns off trailing options (LEVEL or REQID at the end of a command), so that no
 * list is refused for ending like one.
 */
#ifndef Q_CLI_BACKUP_RESTORE_WRITER_H
#define Q_CLI_BACKUP_RESTORE_WRITER_H

#include "cli/backup/cluster_time.h"
#include "cli/backup/format/part_reader.h"
#include "cli/connect/cluster_session.h"

struct restore_writer {
    struct cluster_session *session; /* Borrowed. Holds the error after a failure. */
    session_refusal_fn refused;      /* May be NULL. */
    void *refused_context;
    struct cluster_time time; /* Supplies the timestamps of REQIDs. */
    bool is_repeated;         /* An earlier run may have written keys already. */
    bool replaces_sets;       /* With `is_repeated`: existing sets are deleted first, not merged. */
    uint64_t now_ms;          /* Data that expires by this time is skipped. */
    uint64_t id;              /* The backup's id, which makes REQIDs unique. */
    bool merges;              /* The keyspace is leaderless. */
    bool keeps_siblings;
    bool joins_strings; /* Small strings that do not expire are sent together, as MSET. */
    /* Output. */
    uint64_t written;  /* Keys written. */
    uint64_t skipped;  /* Keys skipped because they had expired. */
    uint64_t expiring; /* Keys, siblings and fields that have an expiry time. */
    uint64_t bytes;
    /* Private. The three batches are sent in this order, each after the previous one has
     * completed. */
    struct resp_batch removals;
    struct resp_batch writes;
    struct resp_batch expiries;
    uint64_t last_push;
    struct part_reader parts;
    struct buf strings; /* Keys and values that wait for an MSET. */
    size_t string_count;
    /* The key that is being read. */
    struct buf key;
    bool is_given_up;
    uint64_t position;    /* The position of the current part in its key, from 1. */
    uint64_t parts_taken; /* The key's parts that had not expired. */
    /* The key's elements that wait to become a command. */
    enum record_kind kind;
    struct buf elements;
    size_t element_count;
};

/* Writes a record; `context` is the writer. Returns Q_OK, Q_EUNAVAILABLE or Q_EINVAL. */
int restore_writer_take(void *context, const struct record *record);
/* These three functions replace restore_writer_take for a source that does not know a key's last
 * part in advance. `kind` is the kind of the key's parts. The part of a string must repeat
 * `expires_ms`. A key begun as a string, before its size was known, may get the parts of a bitmap.
 * The results are those of restore_writer_take. */
void restore_writer_begin_key(struct restore_writer *writer,
                              enum record_kind kind,
                              struct bytes key,
                              uint64_t expires_ms);
int restore_writer_add_part(struct restore_writer *writer, const struct record_part *part);
int restore_writer_end_key(struct restore_writer *writer);
/* Sends everything that is buffered. Returns the same results as restore_writer_take. */
int restore_writer_flush(struct restore_writer *writer);
/* Abandons a list or set that the cluster refuses: deletes what was written of it, and drops its
 * remaining elements. */
void restore_writer_give_up(struct restore_writer *writer, struct bytes key);
/* Extracts the name and the key of a command that the writer made, skipping any Q.WITH prefix. */
void restore_writer_parse(struct bytes command, struct bytes *out_name, struct bytes *out_key);
void restore_writer_deinit(struct restore_writer *writer);

#endif
