#include "base/os/binary_text.h"

#include "base/check.h"

#include <limits.h>
#include <openssl/evp.h>
#include <sodium.h>

/* Long input is encoded in blocks, which is several times faster than OpenSSL. */
#define BLOCK_BYTES  48
#define BLOCK_DIGITS 64

/* Splits 6 bytes into 8 numbers of 6 bits, one in each byte of the little-endian result. Reads 2
 * more bytes. */
static uint64_t spread(const uint8_t *in)
{
    uint64_t x = 0;
    memcpy(&x, in, sizeof x);
    x = __builtin_bswap64(x);
    x = x >> 40 | (x << 16 & UINT64_C(0x00ffffff00000000));
    x = (x >> 12 & UINT64_C(0x00000fff00000fff)) | (x << 16 & UINT64_C(0x0fff00000fff0000));
    return (x >> 6 & UINT64_C(0x003f003f003f003f)) | (x << 8 & UINT64_C(0x3f003f003f003f00));
}

/* Adds the distance from each range of the alphabet to the next. Without a table or a branch, the
 * compiler can use vector instructions. */
static uint8_t digit_of(int8_t number)
{
    return (uint8_t)('A' + number + (-(number > 25) & ('a' - 'Z' - 1)) -
                     (-(number > 51) & ('z' + 1 - '0')) - (-(number > 61) & ('9' + 1 - '+')) +
                     (-(number > 62) & ('/' - '+' - 1)));
}

static void spread_block(const uint8_t *in, uint8_t *out)
{
    for (size_t i = 0; i < BLOCK_DIGITS / 8; i++) {
        const uint64_t numbers = spread(in + 6 * i);
        memcpy(out + 8 * i, &numbers, sizeof numbers);
    }
}

static void translate_block(uint8_t *digits)
{
    for (size_t i = 0; i < BLOCK_DIGITS; i++) {
        digits[i] = digit_of((int8_t)digits[i]);
    }
}

void base64_append(struct buf *out, struct bytes bytes)
{
    Q_CHECK(bytes.size <= INT_MAX / 2);
    uint8_t *room = buf_reserve(out, (bytes.size + 2) / 3 * 4 + 1);
    const size_t blocks = bytes.size > 2 ? (bytes.size - 2) / BLOCK_BYTES : 0;
    for (size_t i = 0; i < blocks; i++) {
        spread_block(bytes.data + i * BLOCK_BYTES, room + i * BLOCK_DIGITS);
    }
    for (size_t i = 0; i < blocks; i++) {
        translate_block(room + i * BLOCK_DIGITS);
    }
    const size_t done = blocks * BLOCK_BYTES;
    const int rest =
        EVP_EncodeBlock(room + blocks * BLOCK_DIGITS, done > 0 ? bytes.data + done : bytes.data,
                        (int)(bytes.size - done));
    buf_added(out, blocks * BLOCK_DIGITS + (size_t)rest);
}

/* libsodium's decoder is no alternative: version 1.0.18 takes any byte above 127 for a digit. */
bool base64_decode(struct bytes text, uint8_t *out, size_t *out_size)
{
    const size_t size = text.size / 4 * 3;
    /* The result is shorter if OpenSSL has skipped blanks. */
    if (text.size % 4 != 0 || text.size > INT_MAX ||
        (size > 0 && EVP_DecodeBlock(out, text.data, (int)text.size) != (int)size)) {
        return false;
    }
    /* OpenSSL reads '=' anywhere as a zero digit, and also decodes the unused bits. */
    const uint8_t *end = size > 0 ? memchr(text.data, '=', text.size) : NULL;
    const size_t padding = end != NULL ? text.size - (size_t)(end - text.data) : 0;
    if (padding > 2 || (padding > 0 && (end[padding - 1] != '=' || out[size - padding] != 0))) {
        return false;
    }
    *out_size = size - padding;
    return true;
}

const char *hex_write(struct bytes bytes, char *out)
{
    return sodium_bin2hex(out, 2 * bytes.size + 1, bytes.data, bytes.size);
}
