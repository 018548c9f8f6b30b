#include "core/cluster/slot.h"

#include "base/check.h"

/* A CRC is linear: the table of all bytes follows from the CRCs of their eight bits. */
#define BITS_1(x, a)    (x), (x) ^ (a)
#define BITS_2(x, a, b) BITS_1(x, a), BITS_1((x) ^ (b), a)
#define BITS_4(x, a, b, c, d)                                                                      \
    BITS_2(x, a, b), BITS_2((x) ^ (c), a, b), BITS_2((x) ^ (d), a, b), BITS_2((x) ^ (c) ^ (d), a, b)
#define BITS_6(x, a, b, c, d, e, f)                                                                \
    BITS_4(x, a, b, c, d), BITS_4((x) ^ (e), a, b, c, d), BITS_4((x) ^ (f), a, b, c, d),           \
        BITS_4((x) ^ (e) ^ (f), a, b, c, d)
#define BITS_8(x, a, b, c, d, e, f, g, h)                                                          \
    BITS_6(x, a, b, c, d, e, f), BITS_6((x) ^ (g), a, b, c, d, e, f),                              \
        BITS_6((x) ^ (h), a, b, c, d, e, f), BITS_6((x) ^ (g) ^ (h), a, b, c, d, e, f)

/* crc_tables[n][b] = CRC (polynomial 0x1021) of the byte b followed by n zero bytes, so that eight
 * bytes are taken at once. The unit test compares with the bitwise definition. */
static const uint16_t crc_tables[8][256] = {
    {BITS_8(0, 0x1021, 0x2042, 0x4084, 0x8108, 0x1231, 0x2462, 0x48c4, 0x9188)},
    {BITS_8(0, 0x3331, 0x6662, 0xccc4, 0x89a9, 0x0373, 0x06e6, 0x0dcc, 0x1b98)},
    {BITS_8(0, 0x3730, 0x6e60, 0xdcc0, 0xa9a1, 0x4363, 0x86c6, 0x1dad, 0x3b5a)},
    {BITS_8(0, 0x76b4, 0xed68, 0xcaf1, 0x85c3, 0x1ba7, 0x374e, 0x6e9c, 0xdd38)},
    {BITS_8(0, 0xaa51, 0x4483, 0x8906, 0x022d, 0x045a, 0x08b4, 0x1168, 0x22d0)},
    {BITS_8(0, 0x45a0, 0x8b40, 0x06a1, 0x0d42, 0x1a84, 0x3508, 0x6a10, 0xd420)},
    {BITS_8(0, 0xb861, 0x60e3, 0xc1c6, 0x93ad, 0x377b, 0x6ef6, 0xddec, 0xabf9)},
    {BITS_8(0, 0x47d3, 0x8fa6, 0x0f6d, 0x1eda, 0x3db4, 0x7b68, 0xf6d0, 0xfd81)},
};

uint16_t slot_crc16(struct bytes bytes)
{
    uint16_t crc = 0;
    size_t i = 0;
    for (; i + 8 <= bytes.size; i += 8) {
        const uint8_t *at = bytes.data + i;
        crc = crc_tables[7][at[0] ^ crc >> 8] ^ crc_tables[6][at[1] ^ (crc & 0xff)] ^
              crc_tables[5][at[2]] ^ crc_tables[4][at[3]] ^ crc_tables[3][at[4]] ^
              crc_tables[2][at[5]] ^ crc_tables[1][at[6]] ^ crc_tables[0][at[7]];
    }
    for (; i < bytes.size; i++) {
        crc = (uint16_t)((uint16_t)(crc << 8) ^ crc_tables[0][(crc >> 8 ^ bytes.data[i]) & 0xff]);
    }
    return crc;
}

struct bytes slot_hashed_part(struct bytes key)
{
    const uint8_t *open = key.size == 0 ? NULL : memchr(key.data, '{', key.size);
    if (open == NULL) {
        return key;
    }
    const uint8_t *inside = open + 1;
    const size_t left = key.size - (size_t)(inside - key.data);
    const uint8_t *close = left == 0 ? NULL : memchr(inside, '}', left);
    if (close == NULL || close == inside) {
        return key;
    }
    return bytes_of(inside, (size_t)(close - inside));
}

uint16_t slot_of_key(struct bytes key)
{
    const uint16_t slot = slot_crc16(slot_hashed_part(key)) % SLOT_COUNT;
    Q_CHECK(slot < SLOT_COUNT);
    return slot;
}
