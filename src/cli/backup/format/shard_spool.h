/* Holds a shard's records until the table that precedes them in a shard file is known.
 *
 * Its file has no name, so a killed backup leaves nothing behind. It is encrypted with a key that
 * is only in memory if the backup is encrypted, and gives its space back as it is read.
 */
#ifndef Q_CLI_BACKUP_FORMAT_SHARD_SPOOL_H
#define Q_CLI_BACKUP_FORMAT_SHARD_SPOOL_H

#include "cli/backup/format/shard_file.h"

struct shard_spool;

/* In the directory of the store, or for S3 in $TMPDIR if that is set. The caller owns the result.
 * NULL: there is no such place. */
struct shard_spool *shard_spool_new(const struct object_store *store);
void shard_spool_free(struct shard_spool *spool);

/* Takes the next page of a run of records, and adds its complete slots to `table`. Q_OK after a
 * matching END; Q_EAGAIN: more pages are due; Q_EPROTO; Q_EIO of the spool. */
int shard_spool_add(struct shard_spool *spool, struct bytes page, struct shard_table *table);
/* After the END: the next records, borrowed until the next call; empty at the end. False: the read
 * has failed. */
bool shard_spool_take(struct shard_spool *spool, struct bytes *out_records);

#endif
