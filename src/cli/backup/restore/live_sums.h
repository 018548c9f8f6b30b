/* Computes the key count and digest that a cluster would report for a backup's records, leaving out
 * the keys, siblings and fields that expire up to a given time.
 *
 * A key's digest begins with the number of its live parts, which is known only at the key's end.
 * Small keys are buffered for that. For a large key, a first pass over the shard keeps only that
 * number, and a second pass computes the digest. So memory does not grow with the size of a key.
 */
#ifndef Q_CLI_BACKUP_RESTORE_LIVE_SUMS_H
#define Q_CLI_BACKUP_RESTORE_LIVE_SUMS_H

#include "cli/backup/format/shard_file.h"

struct live_sums {
    uint64_t alive_ms; /* Input: only data that does not expire by this time is counted. */
    unsigned format;   /* Input: the record format in which the cluster computes its sums. */
    uint64_t keys;
    uint64_t digest;
};

/* Visits a shard's records, in the same order each time. */
typedef int (*record_source_fn)(void *source, record_visit_fn visit, void *context);

/* Adds a shard to the sums, reading it once or twice. Returns Q_OK or the error of `read`. */
int live_sums_add(struct live_sums *sums, record_source_fn read, void *source);

#endif
