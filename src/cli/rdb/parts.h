/* Turns the items of an RDB value into the parts that a backup has (base/backup/record_parts.h). */
#ifndef Q_CLI_RDB_PARTS_H
#define Q_CLI_RDB_PARTS_H

#include "base/backup/record_parts.h"
#include "base/os/buf.h"
#include "cli/spool.h"
#include "wire/rdb/read.h"

/* Begins all zero. */
struct rdb_parts {
    enum record_kind kind;
    struct buf name;
    struct buf value;
    /* Of a stream: the group and the consumer that are being read. A file lists the pending entries
     * of a group before their owners, so they wait in `pending`, in the order of their ids. */
    struct buf group;
    struct buf consumer;
    struct spool pending;
    uint64_t unowned;
};

void rdb_parts_deinit(struct rdb_parts *parts);
/* Before the items of each value. Sets parts->kind. */
void rdb_parts_begin(struct rdb_parts *parts, enum rdb_kind kind);
/* Q_OK: *out_part borrows from the item and from `parts`. Q_EAGAIN: the item yields no part.
 * Q_EPROTO: it contradicts an earlier one. Q_EIO: the temporary file failed. */
int rdb_parts_take(struct rdb_parts *parts,
                   const struct rdb_item *item,
                   struct record_part *out_part);
/* After the last item: every pending entry has had its owner. */
bool rdb_parts_are_complete(const struct rdb_parts *parts);

#endif
