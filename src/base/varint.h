/* Varints: unsigned integers in LEB128, with seven bits in each byte and the lowest first. The high
 * bit of a byte says that another one follows. Only the shortest form of a number is valid.
 */
#ifndef Q_BASE_VARINT_H
#define Q_BASE_VARINT_H

#include "base/cursor.h"

#define VARINT_SIZE_MAX ((size_t)10)

static inline size_t varint_size(uint64_t value)
{
    return (size_t)(70 - __builtin_clzll(value | 1)) / 7;
}

/* Writes varint_size(value) bytes, and returns their end. */
static inline uint8_t *varint_put(uint8_t *at, uint64_t value)
{
    while (value >= 0x80) {
        *at++ = (uint8_t)(value | 0x80);
        value >>= 7;
    }
    *at = (uint8_t)value;
    return at + 1;
}

/* Decodes a varint of at most `size_max` bytes, which is from 3 to VARINT_SIZE_MAX. Returns its
 * end, or NULL if it is longer, malformed or cut off by `end`. */
static inline const uint8_t *varint_take(const uint8_t *at,
                                         const uint8_t *end,
                                         size_t size_max,
                                         uint64_t *out_value)
{
    if (__builtin_expect(at < end && *at < 0x80, 1)) {
        *out_value = *at;
        return at + 1;
    }
    if (end - at >= 2 && at[1] < 0x80) {
        *out_value = (at[0] & 0x7fU) | (uint64_t)at[1] << 7;
        return at[1] != 0 ? at + 2 : NULL;
    }
    if (end - at >= 3 && at[2] < 0x80) {
        *out_value = (at[0] & 0x7fU) | (at[1] & 0x7fU) << 7 | (uint64_t)at[2] << 14;
        return at[2] != 0 ? at + 3 : NULL;
    }
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 7 * size_max && at < end; shift += 7) {
        const uint8_t byte = *at++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *out_value = value;
            const bool overflows = size_max == VARINT_SIZE_MAX && shift == 63 && byte > 1;
            return byte != 0 && !overflows ? at : NULL;
        }
    }
    return NULL;
}

/* Decodes a varint of at most 9 bytes that varint_take has accepted before, and moves `*at` to its
 * end. */
static inline uint64_t varint_get(const uint8_t **at)
{
    uint64_t value = *(*at)++;
    if (__builtin_expect(value < 0x80, 1)) {
        return value;
    }
    /* Subtracting 1 from each further byte cancels the continuation bit of the byte before. */
    value += ((uint64_t) * (*at)++ - 1) << 7;
    if (value >> 14 == 0) {
        return value;
    }
    value += ((uint64_t) * (*at)++ - 1) << 14;
    for (unsigned shift = 21; value >> shift != 0; shift += 7) {
        value += ((uint64_t) * (*at)++ - 1) << shift;
    }
    return value;
}

/* `size_max` is as for varint_take. */
static inline uint64_t read_varint_within(struct reader *r, size_t size_max)
{
    uint64_t value = 0;
    const uint8_t *next = r->failed ? NULL : varint_take(r->at, r->end, size_max, &value);
    if (next == NULL) {
        r->failed = true;
        return 0;
    }
    r->at = next;
    return value;
}

static inline uint64_t read_varint(struct reader *r)
{
    return read_varint_within(r, VARINT_SIZE_MAX);
}

static inline void write_varint(struct writer *w, uint64_t value)
{
    uint8_t bytes[VARINT_SIZE_MAX];
    write_bytes(w, bytes_of(bytes, (size_t)(varint_put(bytes, value) - bytes)));
}

#endif
