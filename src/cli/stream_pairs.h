/* Converts between the items of a Redis stream in an RDB file and the name-value pairs that
 * represent the stream in a backup and in Q.XRESTORE (docs/formats/backup.md#streams). */
#ifndef Q_CLI_STREAM_PAIRS_H
#define Q_CLI_STREAM_PAIRS_H

#include "base/os/buf.h"
#include "wire/rdb/read.h"

/* PAIR_* is the first byte of a pair's name. After PAIR_GROUPS, the second byte is a KIND_*. */
#define PAIR_ENTRY    0
#define PAIR_GROUPS   1
#define PAIR_PENDING  2
#define KIND_GROUP    0
#define KIND_CONSUMER 1

/* An RDB item, with the group and consumer names that an RDB file implies by the item's position.
 * The item's kind is never RDB_ITEM_OWNED. */
struct stream_pair {
    struct rdb_item item;
    struct bytes group; /* The group of a consumer or of a pending entry. */
    struct bytes owner; /* The consumer that owns a pending entry. */
};

/* Encodes `pair`, appending to `name` and `value`. */
void stream_pair_write(const struct stream_pair *pair, struct buf *name, struct buf *value);
/* Decodes a pair. Returns false if it is malformed. The result borrows from the arguments. In an
 * RDB_ITEM_STATE item, `length` and `first_id` are not set. */
bool stream_pair_read(struct bytes name, struct bytes value, struct stream_pair *out_pair);

#endif
