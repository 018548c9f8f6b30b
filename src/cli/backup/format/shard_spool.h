/* A temporary file that holds a shard's records during a backup, until the slot table that precedes
 * them in a shard file is known.
 *
 * The file has no name, so a killed backup leaves nothing behind. If the backup is encrypted, so is
 * the file, with a key that exists only in memory. The file's space is freed as it is read.
 */
#ifndef Q_CLI_BACKUP_FORMAT_SHARD_SPOOL_H
#define Q_CLI_BACKUP_FORMAT_SHARD_SPOOL_H

#include "cli/backup/format/shard_file.h"

struct shard_spool;

/* Creates a spool in the store's directory, or for S3 in $TMPDIR if that is set. The caller owns
 * the result. Returns NULL if the file cannot be created. */
struct shard_spool *shard_spool_new(const struct object_store *store);
void shard_spool_free(struct shard_spool *spool);

/* Takes the next page of records from the node, and adds each complete slot to `table`. Returns
 * Q_OK after a RECORD_END with matching totals; Q_EAGAIN if more pages are needed; Q_EPROTO; or
 * Q_EIO if the spool's file fails. */
int shard_spool_add(struct shard_spool *spool, struct bytes page, struct shard_table *table);
/* After the RECORD_END, reads back the next records, which are valid until the next call and empty
 * at the end. Returns false if the read fails. */
bool shard_spool_take(struct shard_spool *spool, struct bytes *out_records);

#endif
