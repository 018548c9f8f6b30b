/* A backup's data files: one for each shard (docs/formats/backup.md).
 *
 * A file is a head, the sums of the hash slots that have keys (the *table*), and the records of
 * these slots in the same order. Table and records are bytes as a node hands them out of a cut, so
 * each slot can be checked, and found again, by itself: the next backup takes those that have not
 * changed from here.
 *
 * A checksum of a file is over blocks of 64 KiB, the last one may be shorter: XXH3 of each, with
 * that of the one before as the seed, 0 for the first.
 */
#ifndef Q_CLI_BACKUP_SHARD_FILE_H
#define Q_CLI_BACKUP_SHARD_FILE_H

#include "base/os/buf.h"
#include "base/record.h"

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

/* Looks at records as they come, in pieces of any size: each slot has to be what the table says. */
struct shard_scan {
    const struct shard_table *table; /* Borrowed. */
    /* Called for each record, if not NULL; not Q_OK ends the scan with that. */
    int (*visit)(void *context, const struct record *record);
    void *context;
    bool takes_any_format;
    unsigned needed_format; /* Out: the newest of records that the table's format lacks; else 0. */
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

struct shard_writer {
    int fd;
    struct buf block; /* Not written yet. */
    uint64_t size;
    uint64_t checksum;
    struct shard_scan scan;
};

/* Creates the file, mode 0600, in the directory `directory_fd`, and writes head and table, which
 * stays the caller's. Q_OK; else errno says why. */
int shard_writer_open(struct shard_writer *writer,
                      int directory_fd,
                      uint32_t number,
                      const struct shard_table *table);
/* Records, in pieces of any size. Q_OK; Q_ECORRUPT: they are not what the table says; Q_EIO. */
int shard_writer_add(struct shard_writer *writer, struct bytes records);
/* Completes the file and makes it durable: `size` and `checksum` are known then. Q_OK, Q_ECORRUPT
 * when records are missing, Q_EIO. */
int shard_writer_finish(struct shard_writer *writer);
/* Closes it, finished or not. */
void shard_writer_deinit(struct shard_writer *writer);

/* ---- reading ---- */

#define SHARD_FILE_NAME_SIZE 24
/* "00000007.shard" */
void shard_file_name(uint32_t number, char out[SHARD_FILE_NAME_SIZE]);

/* What the manifest says of a file. */
struct shard_file {
    uint32_t number;
    uint64_t size;
    uint64_t checksum;
    uint64_t keys;
    uint64_t digest;
};

/* Reads the whole file and checks everything there is to check; `visit` sees each record before the
 * checksum of the file is known, so let it change nothing that counts unless the file was read
 * before. Q_OK; what `visit` said; else `error` says what is wrong: Q_ECORRUPT, Q_ENOTFOUND,
 * Q_EPROTO (another format), Q_EIO. */
int shard_file_read(int directory_fd,
                    const struct shard_file *file,
                    int (*visit)(void *context, const struct record *record),
                    void *context,
                    char *error,
                    size_t error_size);

/* Reads the table alone; its records begin at *out_offset of the open file, which the caller owns.
 * Nothing but the table's form has been checked. False: it cannot be read. */
bool shard_file_open(int directory_fd,
                     uint32_t number,
                     int *out_fd,
                     struct shard_table *out_table,
                     uint64_t *out_offset);

/* Writes all of `bytes` to a file of a backup. Q_OK, or Q_EIO with errno. */
int shard_file_write_all(int fd, struct bytes bytes);

#endif
