/* Writes and reads one data file of a backup, with the size and checksum that the manifest records.
 *
 * The checksum is computed over blocks of 64 KiB, of which the last may be shorter. Each block is
 * hashed with XXH3, seeded with the previous block's hash, or with 0 for the first block.
 */
#ifndef Q_CLI_BACKUP_FORMAT_DATA_FILE_H
#define Q_CLI_BACKUP_FORMAT_DATA_FILE_H

#include "cli/backup/store/object_store.h"

#define DATA_FILE_NAME_SIZE   32
#define DATA_FILE_FOLDER_SIZE 64

struct data_file {
    uint32_t number; /* The shard's number in the backup that wrote the file. */
    unsigned layer;  /* 0 = a shard file; its deltas count from 1. */
    bool has_rows;
    /* The sibling backup that holds the file; empty = this backup. */
    char folder[DATA_FILE_FOLDER_SIZE];
    uint64_t size;
    uint64_t checksum;
};

/* Writes the file's name: "00000007.shard", "00000007.01.delta" or "00000007.rows". */
void data_file_name(const struct data_file *file, char out[DATA_FILE_NAME_SIZE]);
bool data_file_is_name(const char *name);
/* Opens the folder that holds a file of `backup`. The caller closes the result. */
struct object_store *data_file_store(const struct object_store *backup,
                                     const struct data_file *file);

/* The data_writer functions return Q_OK, or Q_EIO with the cause in object_store_error. */
struct data_writer {
    struct data_file file; /* Size and checksum are final after the commit. */
    struct object_writer *object;
    struct buf block;
};

int data_writer_open(struct data_writer *writer, struct object_store *store, struct data_file file);
int data_writer_append(struct data_writer *writer, struct bytes bytes);
int data_writer_commit(struct data_writer *writer);
/* Discards the file unless it was committed. */
void data_writer_close(struct data_writer *writer);

/* The data_reader functions return Q_OK, Q_ECORRUPT, or the store's error. */
struct data_reader {
    struct data_file file;
    struct buf bytes; /* Bytes read ahead. The caller trims what it has used. */
    /* Private. */
    struct object_store *store;
    struct object_reader *object;
    uint64_t object_end; /* The end of the byte range that `object` reads. */
    uint64_t offset;     /* The file offset just after `bytes`. */
    uint64_t skipped;    /* Bytes to skip before the next read. */
    uint64_t checksum;
    int store_err;
};

void data_reader_init(struct data_reader *reader,
                      const struct object_store *backup,
                      const struct data_file *file);
void data_reader_deinit(struct data_reader *reader);
/* Returns how many bytes of the file the caller has not used yet. */
uint64_t data_reader_left(const struct data_reader *reader);
/* Reads until reader->bytes has at least `size` bytes. Returns Q_ECORRUPT if the file is too
 * short. */
int data_reader_need(struct data_reader *reader, size_t size);
/* Consumes the next `size` bytes, which are valid until the next call. */
int data_reader_take(struct data_reader *reader, size_t size, struct bytes *out_bytes);
/* Skips bytes, perhaps without reading them, so the file cannot be verified afterwards. */
int data_reader_skip(struct data_reader *reader, uint64_t size);
/* Reads the rest and compares the checksum. */
int data_reader_verify(struct data_reader *reader);
/* Writes a message that names the file and its failure: the store's error, an unknown format
 * (Q_EPROTO), or damage. */
void data_reader_explain(const struct data_reader *reader, int err, char *error, size_t error_size);

#endif
