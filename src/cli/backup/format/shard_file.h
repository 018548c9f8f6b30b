/* A shard file: all records of one shard (docs/formats/backup.md).
 *
 * A file is a head, the sums of the hash slots that have keys (the *table*), and the records of
 * these slots in the same order. Table and records are bytes as a node hands them out of a cut, so
 * each slot can be checked, and found again, by itself: the next backup takes those that have not
 * changed from here.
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
    struct shard_slot *slots; /* Owned: ascending, none without a key. */
    size_t count;
    uint64_t keys; /* Of all. */
    uint64_t size;
    uint64_t digest;
    unsigned format; /* RECORD_FORMAT_*: which records it may have; 0 = the first. */
};

void shard_table_deinit(struct shard_table *table);
/* Takes the next slot. False: it is out of order, or there are too many. */
bool shard_table_add(struct shard_table *table, const struct record *slot);
/* Takes SLOTs from the front of `bytes`. Q_OK after a matching END; Q_EAGAIN; Q_EPROTO. */
int shard_table_take(struct shard_table *table, struct buf *bytes);

/* Anything but Q_OK ends the reading with that result. */
typedef int (*record_visit_fn)(void *context, const struct record *record);

/* The bytes that a key's record, or one of its elements, takes in a file. */
size_t shard_record_size(const struct record *record);

struct record_totals {
    uint64_t keys;
    uint64_t digest;
    unsigned format; /* The newest that a record has needed; 0 without records. */
};

void record_totals_add(struct record_totals *totals, const struct record *record);

/* Looks at records as they come, in pieces of any size: each slot has to be what the table says. */
struct shard_scan {
    const struct shard_table *table; /* Borrowed; NULL = the caller checks the totals. */
    record_visit_fn visit;           /* May be NULL. */
    void *context;
    /* Out. */
    struct record_totals totals;
    bool is_cancelled; /* By `visit`. */
    /* Private. */
    struct buf bytes;
    struct record_reader reader;
    size_t at; /* Slot of the table. */
    uint64_t size;
};

/* Q_OK, Q_ECORRUPT, or what `visit` said. */
int shard_scan_add(struct shard_scan *scan, struct bytes bytes);
/* True when all slots were seen, and nothing else. */
bool shard_scan_is_done(const struct shard_scan *scan);
void shard_scan_deinit(struct shard_scan *scan);

/* ---- writing ---- */

/* Q_EIO from its calls has the cause in object_store_error. */
struct shard_writer {
    struct data_writer out;
    struct shard_scan scan;
};

/* Writes the head and the table, which stays the caller's. Its format must admit all records. */
int shard_writer_open(struct shard_writer *writer,
                      struct object_store *store,
                      uint32_t number,
                      const struct shard_table *table);
/* Records, in pieces of any size. Q_OK; Q_ECORRUPT: they are not what the table says; Q_EIO. */
int shard_writer_add(struct shard_writer *writer, struct bytes records);
/* Commits the file, which `out.file` then describes. Q_OK, Q_ECORRUPT when records are missing,
 * Q_EIO. */
int shard_writer_finish(struct shard_writer *writer);
/* Discards the file unless it was finished. */
void shard_writer_deinit(struct shard_writer *writer);

/* ---- reading ---- */

/* Reads up to the first record, into a table that is all zero. Returns what the calls of a
 * data_reader do, or Q_EPROTO for another kind of file. */
int shard_file_read_table(struct data_reader *reader, struct shard_table *table);

#endif
