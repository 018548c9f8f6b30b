/* Reads hexadecimal text. Escapes may have either case; ids, hashes and file names may not. */
#ifndef Q_BASE_TEXT_HEX_H
#define Q_BASE_TEXT_HEX_H

#include "base/bytes.h"

/* Returns the value of the two digits of either case at `at`, or -1 if they are not there. */
int hex_byte_at(struct bytes text, size_t at);
/* Both return false unless `text` is exactly two lower-case digits for each byte of the output. */
bool hex_read(struct bytes text, uint8_t *out, size_t size);
bool hex_read_u64(struct bytes text, uint64_t *out_value);

#endif
