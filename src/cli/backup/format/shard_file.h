/* Writes and checks shard files. A shard file holds all records of one shard in a backup
 * (docs/formats/backup.md).
 *
 * The file consists of a header, a *table* with the key count, size and digest of each hash slot
 * that has keys, and the records of these slots in the same order. Table and records are the bytes
 * that a node serves from a backup snapshot. So each slot can be checked and located on its own,
 * and the next backup can copy unchanged slots from this file.
 */
#ifndef Q_CLI_BACKUP_FORMAT_SHARD_FILE_H
#define Q_CLI_BACKUP_FORMAT_SHARD_FILE_H

#include "base/backup/record.h"
#include "base/os/buf.h"
#include "cli/backup/format/data_file.h"

#include <stdbool.h>
#include <stdio.h>

#define SHARD_SLOTS_MAX ((size_t)16384)

struct shard_slot {
    uint16_t slot;
    uint64_t keys;
    uint64_t size;
    uint64_t digest;
};

struct shard_table {
    struct shard_slot *slots; /* Owned: the slots that have keys, in ascending order. */
    size_t count;
    uint64_t keys; /* `keys`, `size` and `digest` are totals over all slots. */
    uint64_t size;
    uint64_t digest;
    unsigned format; /* The newest RECORD_FORMAT_* that the file may contain; 0 means 1. */
};

void shard_table_deinit(struct shard_table *table);
/* Appends a slot. Returns false if it is empty, out of order, or one too many. */
bool shard_table_add(struct shard_table *table, const struct record *slot);
/* Consumes RECORD_SLOT records from the front of `bytes`. Returns Q_OK after a RECORD_END with
 * matching totals, Q_EAGAIN if more bytes are needed, or Q_EPROTO. */
int shard_table_take(struct shard_table *table, struct buf *bytes);

/* Any result other than Q_OK ends the reading with that result. */
typedef int (*record_visit_fn)(void *context, const struct record *record);

/* Returns the bytes that a key's record, or one of its elements, takes in a file. */
size_t shard_record_size(const struct record *record);

struct record_totals {
    uint64_t keys;
    uint64_t digest;
    unsigned format; /* The newest format that any record needs; 0 without records. */
};

void record_totals_add(struct record_totals *totals, const struct record *record);

/* Checks a stream of records, which arrives in pieces of any size, against a table: each slot must
 * match its entry. */
struct shard_scan {
    const struct shard_table *table; /* Borrowed; NULL = the caller checks the totals. */
    record_visit_fn visit;           /* May be NULL. */
    void *context;
    /* Output. */
    struct record_totals totals;
    bool is_cancelled; /* `visit` has returned an error. */
    /* Private. */
    struct buf bytes;
    struct record_reader reader;
    size_t at; /* Index of the current slot in the table. */
    uint64_t size;
};

/* Returns Q_OK, Q_ECORRUPT, or the error of `visit`. */
int shard_scan_add(struct shard_scan *scan, struct bytes bytes);
/* Returns true if all slots were seen, and no bytes are left over. */
bool shard_scan_is_done(const struct shard_scan *scan);
void shard_scan_deinit(struct shard_scan *scan);

/* ---- writing ---- */

/* After Q_EIO from a shard_writer function, object_store_error has the cause. */
struct shard_writer {
    struct data_writer out;
    struct shard_scan scan;
};

/* Writes the header and the table. The table is borrowed, and its format must allow all records. */
int shard_writer_open(struct shard_writer *writer,
                      struct object_store *store,
                      uint32_t number,
                      const struct shard_table *table);
/* Appends records, in pieces of any size. Returns Q_OK, Q_ECORRUPT if they do not match the table,
 * or Q_EIO. */
int shard_writer_add(struct shard_writer *writer, struct bytes records);
/* Commits the file, which `out.file` then describes. Returns Q_OK, Q_ECORRUPT if records are
 * missing, or Q_EIO. */
int shard_writer_finish(struct shard_writer *writer);
/* Discards the file unless it was finished. */
void shard_writer_deinit(struct shard_writer *writer);

/* ---- reading ---- */

/* Reads the file up to its first record into `table`, which must be zeroed. Returns the results of
 * data_reader, or Q_EPROTO if the file is not a shard file. */
int shard_file_read_table(struct data_reader *reader, struct shard_table *table);

#endif
