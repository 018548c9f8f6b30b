/* Constants of the RDB encoding, and the primitives that the files of the RDB reader share. */
#ifndef Q_WIRE_RDB_PRIVATE_H
#define Q_WIRE_RDB_PRIVATE_H

#include "wire/rdb/read.h"

/* The first byte of a length or a string. */
#define LENGTH_14_BITS 0x40
#define LENGTH_32_BITS 0x80
#define LENGTH_64_BITS 0x81
#define STRING_INT8    0xc0
#define STRING_INT16   0xc1
#define STRING_INT32   0xc2
#define STRING_LZF     0xc3

#define RAW_ID_SIZE 16

/* Flags of an entry in a node of a stream. */
#define ENTRY_IS_DELETED     1
#define ENTRY_HAS_SAME_NAMES 2

/* Records `err` as the reader's error, unless the reader has already failed. */
void rdb_fail(struct rdb_reader *reader, int err);
/* The rest of a length whose first byte has been read. */
uint64_t rdb_read_length_after(struct rdb_reader *reader, uint64_t first);
/* Borrows `size` bytes of the buffer `room` from the reader's owner. Returns NULL if the reader has
 * failed or fails now. */
uint8_t *rdb_room(struct rdb_reader *reader, enum rdb_room room, uint64_t size);
/* Hands the item to the visitor, unless the reader has failed. */
void rdb_emit(struct rdb_reader *reader, const struct rdb_item *item);
/* Visits a string of `size` bytes in pieces. `compressed_size` is 0 unless the string is
 * LZF-compressed. */
void rdb_read_pieces(struct rdb_reader *reader, uint64_t size, uint64_t compressed_size);
/* Reads a stream. `revision` is 1 to 5, as in RDB_TYPE_STREAM_*. */
void rdb_read_stream(struct rdb_reader *reader, int revision);

#endif
