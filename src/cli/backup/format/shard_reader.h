/* Reads the records of one shard of a backup: its shard file with its deltas applied. */
#ifndef Q_CLI_BACKUP_FORMAT_SHARD_READER_H
#define Q_CLI_BACKUP_FORMAT_SHARD_READER_H

#include "cli/backup/format/delta_file.h"
#include "cli/backup/format/rows_file.h"

/* A stream of the records' bytes. Its functions return the results of data_reader, or Q_EPROTO. */
struct shard_reader {
    struct shard_table table; /* The shard file's table, which does not reflect the deltas. */
    uint64_t offset;          /* The position within the records. */
    /* Private. */
    struct shard_layer *layers; /* Owned: the shard file, then each delta. */
    size_t count;
    size_t last_read; /* The layer to blame for a failure. */
};

/* The stream must be closed even after a failure. */
int shard_stream_open(struct shard_reader *stream,
                      const struct object_store *backup,
                      const struct shard_chain *chain);
/* Applies one more delta, a file of `backup`. Call it only before the first read. */
int shard_stream_add(struct shard_reader *stream,
                     const struct object_store *backup,
                     const struct data_file *delta);
/* Reads up to `size_max` bytes, which are valid until the next call and empty at the end. Nothing
 * is verified. */
int shard_stream_read(struct shard_reader *stream, uint64_t size_max, struct bytes *out_bytes);
int shard_stream_skip(struct shard_reader *stream, uint64_t size);
void shard_stream_explain(const struct shard_reader *stream, int err, char *error, size_t size);
/* Accepts a zeroed stream. */
void shard_stream_close(struct shard_reader *stream);

/* Reads and verifies the shard that `data`, an entry of a manifest, describes. `visit` may be NULL.
 * It is called before the checksums are verified, so it must have no lasting effect unless the
 * shard was verified earlier.
 *
 * Returns Q_OK; the error of `visit`, leaving `error` unchanged; or another error, for which
 * `error` names the file.
 */
int shard_read(const struct object_store *backup,
               const json_t *data,
               record_visit_fn visit,
               void *context,
               char *error,
               size_t error_size);

#endif
