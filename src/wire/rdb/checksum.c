/* CRC-64 with the reflected Jones polynomial 0x95ac9329ac4bc9b5. */
#include "wire/rdb/rdb.h"

/* A CRC is linear: the remainder of a byte is the sum of the remainders of its bits. */
#define TERM(n, bit, remainder) ((((n) >> (bit)) & 1) * UINT64_C(remainder))
#define ROW(n)                                                                                     \
    (TERM(n, 0, 0x7ad870c830358979) ^ TERM(n, 1, 0xf5b0e190606b12f2) ^                             \
     TERM(n, 2, 0xc038e5739841b68f) ^ TERM(n, 3, 0xab28ecb46814fe75) ^                             \
     TERM(n, 4, 0x7d08ff3b88be6f81) ^ TERM(n, 5, 0xfa11fe77117cdf02) ^                             \
     TERM(n, 6, 0xdf7adabd7a6e2d6f) ^ TERM(n, 7, 0x95ac9329ac4bc9b5))
#define ROWS_4(n)  ROW(n), ROW((n) + 1), ROW((n) + 2), ROW((n) + 3)
#define ROWS_16(n) ROWS_4(n), ROWS_4((n) + 4), ROWS_4((n) + 8), ROWS_4((n) + 12)
#define ROWS_64(n) ROWS_16(n), ROWS_16((n) + 16), ROWS_16((n) + 32), ROWS_16((n) + 48)

static const uint64_t remainders[256] = {ROWS_64(0U), ROWS_64(64U), ROWS_64(128U), ROWS_64(192U)};

uint64_t rdb_checksum(uint64_t checksum, struct bytes more)
{
    for (size_t i = 0; i < more.size; i++) {
        checksum = remainders[(uint8_t)checksum ^ more.data[i]] ^ checksum >> 8;
    }
    return checksum;
}
