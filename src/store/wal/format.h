/* Encodes and decodes the batch headers and records of the write-ahead log (docs/formats/wal.md).
 * Internal to store/wal. Pure functions, no state. */
#ifndef Q_STORE_WAL_FORMAT_H
#define Q_STORE_WAL_FORMAT_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/hash.h"
#include "store/wal/wal.h"

/* Batches start at multiples of this, so that no two batches share a sector of the disk and a
 * sector spoilt by a power cut during one write cannot take an older, durable batch with it. */
#define WAL_ALIGN              ((uint64_t)512)
#define WAL_BATCH_HEADER_SIZE  ((size_t)64)
#define WAL_RECORD_HEADER_SIZE ((size_t)36)
/* The largest body of a batch; its size field is 32 bits wide. */
#define WAL_BATCH_BODY_MAX ((size_t)1 << 31)

/* A batch's padding ends with a *lookahead*: what lay behind the batch when it was written. That is
 * one of these two, or wal_lookahead_of the next sector. If something else lies there later, it is
 * what is left of another batch. */
#define WAL_LOOKAHEAD_SIZE    ((size_t)4)
#define WAL_LOOKAHEAD_UNKNOWN 0
#define WAL_LOOKAHEAD_BLANK   1 /* Only zeros, up to the end of the file. */

/* The highest valid segment number. A file name with a higher one is foreign. */
#define WAL_SEGMENT_LAST (UINT64_MAX >> 1)

/* A position in the log. Positions only grow during the life of a log. Segment 0 does not exist. */
struct wal_position {
    uint64_t segment;
    uint64_t offset;
};

struct wal_batch {
    struct wal_position at;
    struct wal_position durable; /* Everything before it was synced when this was written. */
    uint32_t body_size;          /* Bytes of the records, without the padding. */
    uint32_t record_count;
    uint64_t checksum; /* Of the body and its padding, seeded with `at`. */
};

enum wal_record_kind {
    WAL_RECORD_ENTRY = 1,
    WAL_RECORD_STATE = 2,
    WAL_RECORD_RESET = 3,
    WAL_RECORD_FORGET = 4
};

struct wal_record {
    enum wal_record_kind kind;
    struct wal_entry entry; /* STATE: stream and payload only. RESET, FORGET: stream only. */
};

/* Returns <0, 0 or >0. */
int wal_position_compare(struct wal_position a, struct wal_position b);

/* Returns false if `name` is not the file name of a segment. */
bool wal_segment_name_parse(const char *name, uint64_t *out_number);

/* Bytes a batch takes in its segment: header, body, padding up to WAL_ALIGN. */
uint64_t wal_batch_size(uint64_t body_size);
/* Whether the padding behind such a body is long enough for a lookahead. */
bool wal_lookahead_fits(uint64_t body_size);
/* `sector` has at most WAL_ALIGN bytes. Missing ones count as zeros. */
uint32_t wal_lookahead_of(struct bytes sector);

/* The checksum of body and padding at a position. */
uint64_t wal_body_checksum(struct bytes body_and_padding, struct wal_position at);
/* Like wal_body_checksum, for a body that comes in parts. */
uint64_t wal_body_checksum_parts(hash_part_fn next, void *context, struct wal_position at);

void wal_batch_encode(const struct wal_batch *batch, uint8_t *out);

/* Decodes the header of the batch at position `at` from `bytes`. Returns false if the bytes are too
 * short, name another position, or have a wrong checksum. Does not check the body. */
bool wal_batch_decode(struct bytes bytes, struct wal_position at, struct wal_batch *out_batch);

/* Whether `bytes` are what is left of the header of a batch at `at`, written when the log was
 * `durable` up to there: one of the two positions is intact. */
bool wal_batch_resembles(struct bytes bytes, struct wal_position at, struct wal_position durable);

/* Whether `bytes` are the valid first header of a segment before `segment`, with which a recycled
 * file begins. */
bool wal_batch_begins_older(struct bytes bytes, uint64_t segment);

/* Writes WAL_RECORD_HEADER_SIZE bytes; the payload follows them. */
void wal_record_encode(const struct wal_record *record, uint8_t *out);

/* Returns the size, with its header, of the record that begins with these bytes. */
uint64_t wal_record_size(struct bytes header);

/* Takes the next record from a body. Q_ECORRUPT when it is not well formed. The payload is
 * borrowed from the reader's bytes. */
int wal_record_decode(struct reader *reader, struct wal_record *out_record);

#endif
