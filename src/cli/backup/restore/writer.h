/* Records of a backup as commands: what `quorate restore` writes.
 *
 * Strings are SET, which may be repeated. Lists are RPUSH with a REQID, and one command of a list
 * waits for the one before: so neither a repeat nor an unknown outcome doubles an element or
 * changes their order. When a restore is done again a list is deleted first.
 *
 * Sorted sets are ZADD, streams Q.XRESTORE, large bitmaps Q.BITRESTORE and expiring fields HSETEX,
 * which may be repeated in any order.
 *
 * Siblings, sets and hashes of leaderless keyspaces are Q.RESTORE, which is idempotent and has no
 * limits. A cluster before version 2 gets Q.REPLACE, SADD and HSET instead.
 *
 * Trailing options are turned off. On a node of 0.1.0, where they cannot be, commands are split so
 * that no data stands where the node looks for an option.
 */
#ifndef Q_CLI_BACKUP_RESTORE_WRITER_H
#define Q_CLI_BACKUP_RESTORE_WRITER_H

#include "cli/backup/cluster_time.h"
#include "cli/backup/format/part_reader.h"
#include "cli/connect/cluster_session.h"

struct restore_writer {
    struct cluster_session *session; /* Borrowed. Has the error after a failure. */
    session_refusal_fn refused;      /* May be NULL. */
    void *refused_context;
    struct cluster_time time; /* Of the REQIDs. */
    bool is_repeated;         /* Lists may be there already. */
    bool replaces_sets;       /* Then sets, too, are not what is there and what comes. */
    uint64_t now_ms;          /* What expires up to then is left out. */
    uint64_t id;              /* Of the backup; makes REQIDs unique. */
    bool merges;              /* The keyspace is leaderless and has Q.RESTORE. */
    bool keeps_siblings;
    bool joins_strings; /* Small strings that do not expire are sent together, as MSET. */
    /* Out. */
    uint64_t written;  /* Keys. */
    uint64_t skipped;  /* Keys that were over. */
    uint64_t expiring; /* Keys, siblings and fields that have an expiry time. */
    uint64_t bytes;
    /* Private: run one after the other, each when the one before is done. */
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
    uint64_t position;    /* Of the part that is being read, from 1. */
    uint64_t parts_taken; /* Those that had not expired. */
    /* Its elements that wait. */
    enum record_kind kind;
    struct buf elements;
    size_t element_count;
};

/* Visits a record; `context` is the writer. Q_OK; Q_EUNAVAILABLE or Q_EINVAL. */
int restore_writer_take(void *context, const struct record *record);
/* Instead of records, for a source that does not know a key's last part in advance. `kind` is that
 * of its parts, and the part of a string repeats `expires_ms`. A key begun as a string, before its
 * size was known, may get the parts of a bitmap. Results as above. */
void restore_writer_begin_key(struct restore_writer *writer,
                              enum record_kind kind,
                              struct bytes key,
                              uint64_t expires_ms);
int restore_writer_add_part(struct restore_writer *writer, const struct record_part *part);
int restore_writer_end_key(struct restore_writer *writer);
/* Everything taken so far is written. As above. */
int restore_writer_flush(struct restore_writer *writer);
/* A list or set that the cluster does not take: what is there of it is removed, and what is still
 * to come is dropped. */
void restore_writer_give_up(struct restore_writer *writer, struct bytes key);
/* The name and the key of a command that the writer made, behind any Q.WITH prefix. */
void restore_writer_parse(struct bytes command, struct bytes *out_name, struct bytes *out_key);
void restore_writer_deinit(struct restore_writer *writer);

#endif
