/* Reads an RDB value or file from memory and describes its items as text, for tests and the fuzz
 * target. */
#ifndef Q_TESTS_HARNESS_RDB_TEXT_H
#define Q_TESTS_HARNESS_RDB_TEXT_H

#include "base/os/buf.h"
#include "wire/rdb/read.h"

/* Appends the item and a ';'. */
void rdb_item_print(const struct rdb_item *item, struct buf *out);
/* Q_OK; Q_EPROTO, also when bytes are left over; Q_ETOOBIG for a string of more than 1 MiB. */
int rdb_value_print(uint8_t type, uint32_t version, struct bytes value, struct buf *out);
/* Whether an encoded string, valid or not, reads the same in pieces as it does whole. */
bool rdb_pieces_agree(struct bytes string);
/* Describes each record of a file. Q_OK: the file has *out_size bytes; Q_EPROTO, also when it is
 * truncated; Q_ETOOBIG. */
int rdb_file_print(struct bytes file, struct buf *out, uint64_t *out_size);

#endif
