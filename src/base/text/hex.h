/* Hexadecimal text. Escapes may have either case; ids, hashes and file names are lower case. */
#ifndef Q_BASE_TEXT_HEX_H
#define Q_BASE_TEXT_HEX_H

#include "base/bytes.h"

/* Returns the value of the two digits of either case at `at`, or -1 if they are not there. */
int hex_byte_at(struct bytes text, size_t at);
/* Both return false unless `text` is exactly two lower-case digits for each byte of the output. */
bool hex_read(struct bytes text, uint8_t *out, size_t size);
bool hex_read_u64(struct bytes text, uint64_t *out_value);
/* Writes two lower-case digits for each byte and a NUL, and returns `out`. */
const char *hex_write(struct bytes bytes, char *out);

#endif
