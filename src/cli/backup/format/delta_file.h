/* Writes and reads delta files. A delta holds the edits that turn the records of a shard in one
 * backup into those in the next (docs/formats/backup.md).
 *
 * Edits count bytes, not keys, so a chain of deltas is applied without parsing or holding records.
 */
#ifndef Q_CLI_BACKUP_FORMAT_DELTA_FILE_H
#define Q_CLI_BACKUP_FORMAT_DELTA_FILE_H

#include "base/cursor.h"
#include "cli/backup/format/data_file.h"

#define DELTA_EDIT_SIZE_MAX 9

enum delta_action {
    DELTA_END,   /* The remaining old bytes are dropped. Only this edit has size 0. */
    DELTA_KEEP,  /* Keeps the next `size` old bytes. */
    DELTA_DROP,  /* Drops the next `size` old bytes. */
    DELTA_INSERT /* Inserts the `size` bytes that follow the edit. */
};

struct delta_edit {
    enum delta_action action;
    uint64_t size; /* Below 2^61. */
};

void delta_edit_write(struct writer *w, struct delta_edit edit);
/* Marks `r` as failed if the edit is truncated or malformed. */
struct delta_edit delta_edit_read(struct reader *r);

/* Writes a delta, merging adjacent edits of one kind. Its functions return Q_OK or Q_EIO, like
 * those of data_writer. */
struct delta_writer {
    struct data_writer out;
    struct delta_edit pending;
    struct buf inserted; /* The bytes of `pending`, if it is an insertion. */
};

int delta_writer_open(struct delta_writer *writer,
                      struct object_store *store,
                      struct data_file file);
/* Keeps or drops old bytes; `size` may be 0. */
int delta_writer_pass(struct delta_writer *writer, enum delta_action action, uint64_t size);
int delta_writer_insert(struct delta_writer *writer, struct bytes bytes);
int delta_writer_commit(struct delta_writer *writer);
void delta_writer_close(struct delta_writer *writer);

/* These two functions return the results of data_reader, or Q_EPROTO if the file is not a delta. */
int delta_read_head(struct data_reader *reader);
int delta_read_edit(struct data_reader *reader, struct delta_edit *out_edit);

#endif
