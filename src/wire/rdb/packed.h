/* The compact containers that RDB values embed as strings: listpacks, ziplists and intsets. */
#ifndef Q_WIRE_RDB_PACKED_H
#define Q_WIRE_RDB_PACKED_H

#include "base/cursor.h"

#define PACKED_END           0xff
#define PACKED_COUNT_UNKNOWN UINT16_MAX
#define LISTPACK_HEADER_SIZE 6

/* The first byte of an element of a listpack. Below LISTPACK_STRING_6 it is the number itself. */
#define LISTPACK_STRING_6  0x80
#define LISTPACK_INT_13    0xc0
#define LISTPACK_STRING_12 0xe0
#define LISTPACK_STRING_32 0xf0
#define LISTPACK_INT_16    0xf1
#define LISTPACK_INT_64    0xf4

enum packed_kind { PACKED_LISTPACK, PACKED_ZIPLIST, PACKED_INTSET };

/* An iterator over a container. A copy continues independently from the same position. */
struct packed {
    struct reader r; /* Fails when the container is malformed. */
    enum packed_kind kind;
    size_t width; /* Bytes in each number of an intset. */
};

struct packed packed_open(enum packed_kind kind, struct bytes container);
/* False at the end, and after a failure. */
bool packed_has_next(const struct packed *packed);
/* The next element, which borrows from the container; an integer is printed into `room`. */
struct bytes packed_text(struct packed *packed, uint8_t room[20]);
/* The next element, which must be an integer. */
int64_t packed_integer(struct packed *packed);

/* Interprets the low `bits` bits (1 to 64) of `value` as a signed number. */
static inline int64_t sign_extend(uint64_t value, size_t bits)
{
    const uint64_t sign = UINT64_C(1) << (bits - 1) % 64;
    return (int64_t)((value ^ sign) - sign);
}

#endif
