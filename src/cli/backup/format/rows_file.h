/* Writes and reads rows files. A rows file holds one Raft group in an archive's base backup, as the
 * pages of raw storage rows that the node sent (docs/formats/backup.md). */
#ifndef Q_CLI_BACKUP_FORMAT_ROWS_FILE_H
#define Q_CLI_BACKUP_FORMAT_ROWS_FILE_H

#include "cli/backup/format/manifest.h"

/* These two functions return the results of data_writer. The caller commits and closes the
 * writer. */
int rows_file_open(struct data_writer *writer, struct object_store *store, uint32_t number);
int rows_file_add(struct data_writer *writer, struct bytes page);

/* Like shard_read (shard_reader.h), for a manifest entry that has `rows` set. */
int shard_read_rows(const struct object_store *backup,
                    const json_t *data,
                    int (*visit)(void *context, struct bytes page),
                    void *context,
                    char *error,
                    size_t error_size);

#endif
