/* A Raft group in the base of an archive: the pages of its rows, as the node sent them
 * (docs/formats/backup.md). */
#ifndef Q_CLI_BACKUP_FORMAT_ROWS_FILE_H
#define Q_CLI_BACKUP_FORMAT_ROWS_FILE_H

#include "cli/backup/format/manifest.h"

/* These return what the calls of a data_writer do. The caller commits and closes it. */
int rows_file_open(struct data_writer *writer, struct object_store *store, uint32_t number);
int rows_file_add(struct data_writer *writer, struct bytes page);

/* As shard_read (shard_reader.h), for an entry with `rows`. */
int shard_read_rows(const struct object_store *backup,
                    const json_t *data,
                    int (*visit)(void *context, struct bytes page),
                    void *context,
                    char *error,
                    size_t error_size);

#endif
