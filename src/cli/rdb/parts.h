/* Converts the items of an RDB value into the parts that a backup has
 * (base/backup/record_parts.h). */
#ifndef Q_CLI_RDB_PARTS_H
#define Q_CLI_RDB_PARTS_H

#include "base/backup/record_parts.h"
#include "base/os/buf.h"
#include "cli/spool.h"
#include "wire/rdb/read.h"

/* Must be zeroed at first. */
struct rdb_parts {
    enum record_kind kind;
    struct buf name;
    struct buf value;
    /* For a stream: the group and the consumer that are being read. A file lists the pending
     * entries of a group before their owners, so they wait in `pending`, in the order of their
     * ids. */
    struct buf group;
    struct buf consumer;
    struct spool pending;
    uint64_t unowned;
};

void rdb_parts_deinit(struct rdb_parts *parts);
/* Call it before the items of each value. Sets parts->kind. */
void rdb_parts_begin(struct rdb_parts *parts, enum rdb_kind kind);
/* Returns Q_OK with *out_part, which borrows from the item and from `parts`; Q_EAGAIN if the item
 * yields no part; Q_EPROTO if it contradicts an earlier item; or Q_EIO if the temporary file
 * fails. */
int rdb_parts_take(struct rdb_parts *parts,
                   const struct rdb_item *item,
                   struct record_part *out_part);
/* Call it after the last item. Returns whether every pending entry has found its owner. */
bool rdb_parts_are_complete(const struct rdb_parts *parts);

#endif
