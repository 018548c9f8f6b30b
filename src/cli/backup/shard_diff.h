/* Finds and fetches the keys in which a backup snapshot differs from an old backup, and writes them
 * as a delta (docs/internals/backup.md).
 *
 * The old keys divide the key order into ranges. A key's "place" is its position in that order
 * (key_place). The node sends a digest for each group of ranges, and groups that differ are divided
 * until single ranges are left. Only contents are compared, so deletions, expiry and both engines
 * need no special case. The ranges are processed one window at a time, which bounds the memory.
 */
#ifndef Q_CLI_BACKUP_SHARD_DIFF_H
#define Q_CLI_BACKUP_SHARD_DIFF_H

#include "cli/backup/format/delta_file.h"
#include "cli/backup/snapshot_client.h"

/* The number of ranges in a window. Each takes 32 bytes. */
#define SHARD_DIFF_WINDOW ((size_t)256 * 1024)

/* The caller sets the members up to `window`, and zeroes the rest. */
struct shard_diff {
    /* Has the contract of remote_snapshot_read_page. */
    int (*read_page)(void *context,
                     const struct remote_snapshot_run *run,
                     uint64_t page,
                     struct buf *out);
    void *context;
    struct delta_writer *delta;
    size_t window;
    /* Output: the snapshot's totals. */
    uint64_t keys;
    uint64_t digest;
    uint64_t size;
    uint64_t kept_size; /* The part of `size` that was not fetched. */
    /* Private. */
    struct buf spans;  /* The ranges of the current window. */
    uint64_t from;     /* The place at which the window begins. */
    uint64_t previous; /* The place of the last complete old key. */
    uint64_t place;    /* The place of the old key that is being read. */
    uint64_t key_size;
};

/* shard_diff_add and shard_diff_finish return Q_OK; the error of `read_page` or `delta`; Q_EPROTO
 * for a malformed page; or Q_ESTALE if no delta can be made, because short digests collided or old
 * keys are out of order. */

/* Takes each record of the old shard in turn. */
int shard_diff_add(struct shard_diff *diff, const struct record *old);
/* Writes the last edits. The caller commits the delta. */
int shard_diff_finish(struct shard_diff *diff);
void shard_diff_deinit(struct shard_diff *diff);

#endif
