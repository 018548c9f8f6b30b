/* Encodes and decodes unsigned LEB128 integers: seven bits in each byte, the lowest first. */
#ifndef Q_CLI_BACKUP_FORMAT_LEB128_H
#define Q_CLI_BACKUP_FORMAT_LEB128_H

#include "base/cursor.h"

#define LEB128_SIZE_MAX 10

static inline void write_leb128(struct writer *w, uint64_t value)
{
    for (; value >= 0x80; value >>= 7) {
        write_u8(w, (uint8_t)(value | 0x80));
    }
    write_u8(w, (uint8_t)value);
}

static inline uint64_t read_leb128(struct reader *r)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const uint64_t byte = read_u8(r);
        value |= (byte & 0x7f) << shift;
        if (byte < 0x80) {
            return value;
        }
    }
    r->failed = true;
    return 0;
}

#endif
