/* Base64 of RFC 4648: the common alphabet, with padding and without line ends. */
#ifndef Q_BASE_TEXT_BASE64_H
#define Q_BASE_TEXT_BASE64_H

#include "base/bytes.h"

/* Returns the length of the encoding of `size` bytes. */
static inline size_t base64_size(size_t size)
{
    return (size + 2) / 3 * 4;
}

/* `out` has room for base64_size(in.size). */
void base64_encode(struct bytes in, uint8_t *out);
/* `out` has room for text.size / 4 * 3. Returns false unless `text` is canonical base64, as
 * base64_encode would produce it. */
bool base64_decode(struct bytes text, uint8_t *out, size_t *out_size);

#endif
