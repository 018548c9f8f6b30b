/* Base64 of RFC 4648: the common alphabet, with padding and without line ends. */
#ifndef Q_BASE_TEXT_BASE64_H
#define Q_BASE_TEXT_BASE64_H

#include "base/bytes.h"

/* Bytes of text that so many bytes become. */
static inline size_t base64_size(size_t size)
{
    return (size + 2) / 3 * 4;
}

/* `out` has room for base64_size(in.size). */
void base64_encode(struct bytes in, uint8_t *out);
/* `out` has room for text.size / 4 * 3. False when it is no base64, or not the one text that
 * base64_encode makes of these bytes. */
bool base64_decode(struct bytes text, uint8_t *out, size_t *out_size);

#endif
