/* Fast copying and comparison of short byte strings, such as keys and elements. Any size works;
 * common sizes take two overlapping moves instead of a call. */
#ifndef Q_BASE_SHORT_BYTES_H
#define Q_BASE_SHORT_BYTES_H

#include "base/bytes.h"

/* Returns the copy. */
static inline struct bytes short_bytes_copy(uint8_t *room, struct bytes from)
{
    const size_t size = from.size;
    if (size > 32) {
        memcpy(room, from.data, size);
    } else if (size >= 16) {
        __builtin_memcpy(room, from.data, 16);
        __builtin_memcpy(room + size - 16, from.data + size - 16, 16);
    } else if (size >= 8) {
        __builtin_memcpy(room, from.data, 8);
        __builtin_memcpy(room + size - 8, from.data + size - 8, 8);
    } else if (size >= 4) {
        __builtin_memcpy(room, from.data, 4);
        __builtin_memcpy(room + size - 4, from.data + size - 4, 4);
    } else if (size > 0) {
        room[0] = from.data[0];
        room[size / 2] = from.data[size / 2];
        room[size - 1] = from.data[size - 1];
    }
    return bytes_of(room, size);
}

static inline bool short_bytes_equal(struct bytes a, struct bytes b)
{
    if (a.size != b.size || a.size < 8 || a.size > 32) {
        return bytes_equal(a, b);
    }
    if (a.size < 16) {
        return memcmp(a.data, b.data, 8) == 0 &&
               memcmp(a.data + a.size - 8, b.data + a.size - 8, 8) == 0;
    }
    return memcmp(a.data, b.data, 16) == 0 &&
           memcmp(a.data + a.size - 16, b.data + a.size - 16, 16) == 0;
}

#endif
