/* The files in which a node keeps the leaderless replicas that it was dropped from (handover.h).
 *
 * A file is named HANDOVER_PREFIX, the time in seconds since 1970, and a suffix that says what
 * happens to it; one that is set aside has none. It is a sequence of frames (handover_message.h),
 * each with its size and checksum.
 */
#ifndef Q_NODE_CONTROL_MAP_HANDOVER_FILE_H
#define Q_NODE_CONTROL_MAP_HANDOVER_FILE_H

#include "node/control/map/handover_message.h"
#include "node/parts.h"
#include "store/file.h"

/* It begins like the directories of data set aside, which stay when a node starts over. */
#define HANDOVER_PREFIX    "removed-writes-"
#define HANDOVER_PENDING   ".pending"
#define HANDOVER_FORCED    ".merge"
#define HANDOVER_NAME_SIZE 64

struct leaderless_replica;

struct handover_files {
    size_t aside_count;
    size_t sendable_count;
    int64_t first;  /* The time of the oldest file to send. */
    bool is_forced; /* It has the suffix HANDOVER_FORCED. */
    int64_t newest; /* The latest time of any file; 0 = there is none. */
};

/* Q_OK or Q_EIO. */
int handover_file_list(struct files *files, struct handover_files *out_found);
void handover_file_name(int64_t time, const char *suffix, char out[HANDOVER_NAME_SIZE]);
/* Stores a new file with all versions of the `count` replicas, whose shards `map` has. It blocks.
 * The file is durable after Q_OK, and does not exist after a storage error. */
int handover_file_store(struct node_context *ctx,
                        const struct handover_head *head,
                        bool is_awaited,
                        const struct cluster_map *map,
                        struct leaderless_replica *const *replicas,
                        size_t count);
/* Replaces `frame` with the one at *offset, and advances *offset. `frame` is empty at the end of
 * the file. Q_OK; Q_ENOTFOUND; Q_ECORRUPT; Q_EIO. */
int handover_file_read(struct files *files, const char *name, uint64_t *offset, struct buf *frame);

#endif
