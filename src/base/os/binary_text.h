/* Binary data as text. Base64 is that of RFC 4648: the common alphabet, with padding and without
 * line ends. The pure layers read hexadecimal text with base/text/hex.h. */
#ifndef Q_BASE_OS_BINARY_TEXT_H
#define Q_BASE_OS_BINARY_TEXT_H

#include "base/os/buf.h"

/* `bytes` must be shorter than 1 GiB. */
void base64_append(struct buf *out, struct bytes bytes);
/* `out` has room for text.size / 4 * 3. Returns false unless `text` is canonical base64, as
 * base64_append would produce it. */
bool base64_decode(struct bytes text, uint8_t *out, size_t *out_size);
/* Writes two lower-case digits for each byte and a NUL, and returns `out`. */
const char *hex_write(struct bytes bytes, char *out);

#endif
