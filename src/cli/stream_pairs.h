/* The pairs of a name and a value that stand for a stream in a backup and in Q.XRESTORE
 * (docs/formats/backup.md#streams), converted from and to the items of an RDB value. */
#ifndef Q_CLI_STREAM_PAIRS_H
#define Q_CLI_STREAM_PAIRS_H

#include "base/os/buf.h"
#include "wire/rdb/read.h"

/* An item with the names that an RDB file implies by its position. Never RDB_ITEM_OWNED. */
struct stream_pair {
    struct rdb_item item;
    struct bytes group; /* Of a consumer or a pending entry. */
    struct bytes owner; /* Of a pending entry. */
};

/* Appends to both buffers. */
void stream_pair_write(const struct stream_pair *pair, struct buf *name, struct buf *value);
/* False: it is malformed. The result borrows from the arguments. A state has neither `length` nor
 * `first_id`. */
bool stream_pair_read(struct bytes name, struct bytes value, struct stream_pair *out_pair);

#endif
