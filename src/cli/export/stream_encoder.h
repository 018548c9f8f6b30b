/* Writes a Redis stream as an RDB value, from the name-value pairs of its backup record
 * (cli/stream_pairs.h).
 *
 * The two formats order the parts differently: a backup has the stream's state first, and all
 * groups before all consumers. So entries are buffered in a spool, and groups, consumers and
 * pending entries in memory.
 */
#ifndef Q_CLI_EXPORT_STREAM_ENCODER_H
#define Q_CLI_EXPORT_STREAM_ENCODER_H

#include "cli/export/counted_items.h"

/* Must be zeroed at first. */
struct stream_encoder {
    struct rdb_stream_state state;
    struct counted_items nodes;
    /* The RDB stream node that is being filled. Only the sizes of its entries' fields are valid;
     * the bytes are in `fields`. */
    struct rdb_entry entries[RDB_NODE_ENTRIES];
    size_t entry_count;
    struct buf fields;
    /* Groups, consumers and pending entries; names and values are size-prefixed. */
    struct buf pairs;
    size_t pair_count;
};

void stream_encoder_begin(struct stream_encoder *encoder, const struct rdb_writer *like);
/* Returns false if the pair is malformed. */
bool stream_encoder_add(struct stream_encoder *encoder, struct bytes name, struct bytes value);
/* Returns Q_OK; Q_EPROTO if a consumer or a pending entry lacks its group or owner; or Q_EIO with
 * errno set. */
int stream_encoder_write(struct stream_encoder *encoder, struct rdb_writer *writer);
void stream_encoder_deinit(struct stream_encoder *encoder);

#endif
