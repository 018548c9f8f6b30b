#include "base/os/binary_text.h"

#include "base/check.h"

#include <limits.h>
#include <openssl/evp.h>
#include <sodium.h>

void base64_append(struct buf *out, struct bytes bytes)
{
    Q_CHECK(bytes.size <= INT_MAX / 2);
    uint8_t *room = buf_reserve(out, (bytes.size + 2) / 3 * 4 + 1);
    buf_added(out, (size_t)EVP_EncodeBlock(room, bytes.data, (int)bytes.size));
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
