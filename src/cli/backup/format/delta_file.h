/* A delta: the edits that turn the records of a shard in one backup into those in the next
 * (docs/formats/backup.md).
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
    DELTA_KEEP,  /* The next old bytes. */
    DELTA_DROP,  /* Likewise. */
    DELTA_INSERT /* The bytes that follow the edit. */
};

struct delta_edit {
    enum delta_action action;
    uint64_t size; /* Below 2^61. */
};

void delta_edit_write(struct writer *w, struct delta_edit edit);
/* Fails `r` if it is truncated or malformed. */
struct delta_edit delta_edit_read(struct reader *r);

/* Joins neighbouring edits of one kind. Its calls return what those of a data_writer do. */
struct delta_writer {
    struct data_writer out;
    struct delta_edit pending;
    struct buf inserted; /* Of `pending`. */
};

int delta_writer_open(struct delta_writer *writer,
                      struct object_store *store,
                      struct data_file file);
/* Keeps or drops old bytes; `size` may be 0. */
int delta_writer_pass(struct delta_writer *writer, enum delta_action action, uint64_t size);
int delta_writer_insert(struct delta_writer *writer, struct bytes bytes);
int delta_writer_commit(struct delta_writer *writer);
void delta_writer_close(struct delta_writer *writer);

/* These return what the calls of a data_reader do, or Q_EPROTO for another kind of file. */
int delta_read_head(struct data_reader *reader);
int delta_read_edit(struct data_reader *reader, struct delta_edit *out_edit);

#endif
