/* Reads the records of one shard of a backup: its shard file with its deltas applied. */
#ifndef Q_CLI_BACKUP_FORMAT_SHARD_READER_H
#define Q_CLI_BACKUP_FORMAT_SHARD_READER_H

#include "cli/backup/format/delta_file.h"
#include "cli/backup/format/rows_file.h"

/* The records as bytes. Calls return what those of a data_reader do, or Q_EPROTO. */
struct shard_reader {
    struct shard_table table; /* Of the shard file, without the deltas. */
    uint64_t offset;          /* In the records. */
    /* Private. */
    struct shard_layer *layers; /* Owned: the shard file, then each delta. */
    size_t count;
    size_t last_read; /* The layer to blame for a failure. */
};

/* The stream must be closed also after a failure. */
int shard_stream_open(struct shard_reader *stream,
                      const struct object_store *backup,
                      const struct shard_chain *chain);
/* Applies one more delta, which is of `backup`. Only before the first read. */
int shard_stream_add(struct shard_reader *stream,
                     const struct object_store *backup,
                     const struct data_file *delta);
/* Up to `size_max` bytes, borrowed until the next call; none at the end. Nothing is verified. */
int shard_stream_read(struct shard_reader *stream, uint64_t size_max, struct bytes *out_bytes);
int shard_stream_skip(struct shard_reader *stream, uint64_t size);
void shard_stream_explain(const struct shard_reader *stream, int err, char *error, size_t size);
/* All zero is fine. */
void shard_stream_close(struct shard_reader *stream);

/* Reads and verifies the shard that `data`, an entry of a manifest, describes. `visit` may be NULL.
 * It sees records before the checksums are known, so it must change nothing that counts unless the
 * shard was read before. Returns Q_OK; the failure of `visit`, leaving `error` alone; or another
 * failure, for which `error` names the file. */
int shard_read(const struct object_store *backup,
               const json_t *data,
               record_visit_fn visit,
               void *context,
               char *error,
               size_t error_size);

#endif
