/* Prefetches the log segments that an archive's cursor will read next, so that the store's
 * latencies overlap.
 *
 * Each fetch has a thread and a connection. One that fails, or finds a very large segment, is
 * dropped without a message: the cursor then reads that segment itself, and reports any error.
 */
#ifndef Q_CLI_BACKUP_ARCHIVE_READ_AHEAD_H
#define Q_CLI_BACKUP_ARCHIVE_READ_AHEAD_H

#include "cli/backup/store/object_store.h"

struct read_ahead;

/* Borrows the archive's store. The caller owns the result. Cannot fail. */
struct read_ahead *read_ahead_new(const struct object_store *store);
/* Waits for the fetches under way. */
void read_ahead_free(struct read_ahead *ahead);

/* Starts fetching the first few of the segments [first, end). Fewer are fetched at a time if
 * `expected_size` is large. */
void read_ahead_start(struct read_ahead *ahead, uint64_t first, uint64_t end, size_t expected_size);
/* Waits for a segment's fetch, and replaces `out_stored` with the stored object. Returns false if
 * the segment was not fetched. */
bool read_ahead_take(struct read_ahead *ahead, uint64_t number, struct buf *out_stored);

#endif
