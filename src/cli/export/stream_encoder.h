/* Writes a stream as an RDB value, from the pairs of its backup record (cli/stream_pairs.h).
 *
 * The two orders differ: a backup has the state first and all groups before all consumers. Entries
 * wait in a spool; groups, consumers and pending entries wait in memory.
 */
#ifndef Q_CLI_EXPORT_STREAM_ENCODER_H
#define Q_CLI_EXPORT_STREAM_ENCODER_H

#include "cli/export/counted_items.h"

/* Begins all zero. */
struct stream_encoder {
    struct rdb_stream_state state;
    struct counted_items nodes;
    /* The node that is being filled. Its entries have only the sizes of their fields. */
    struct rdb_entry entries[RDB_NODE_ENTRIES];
    size_t entry_count;
    struct buf fields;
    struct buf pairs; /* The others: each name and each value behind its size. */
    size_t pair_count;
};

void stream_encoder_begin(struct stream_encoder *encoder, const struct rdb_writer *like);
/* False: the pair is malformed. */
bool stream_encoder_add(struct stream_encoder *encoder, struct bytes name, struct bytes value);
/* Q_OK; Q_EPROTO: a consumer or a pending entry lacks its group or owner; Q_EIO with errno. */
int stream_encoder_write(struct stream_encoder *encoder, struct rdb_writer *writer);
void stream_encoder_deinit(struct stream_encoder *encoder);

#endif
