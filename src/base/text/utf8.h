/* Encodes UTF-8, and validates and sanitizes it in arbitrary bytes. */
#ifndef Q_BASE_TEXT_UTF8_H
#define Q_BASE_TEXT_UTF8_H

#include "base/bytes.h"

/* The size of the character at the start of `text`, which is not empty. 0 when it is truncated,
 * overlong, a surrogate or out of range. */
size_t utf8_character_size(struct bytes text);
/* Like utf8_character_size, but also returns 0 for a control character (C0, DEL and C1), because
 * terminals act on those. */
size_t utf8_printable_size(struct bytes text);
/* Copies as many whole characters as fit into `room`, with '?' for each byte that is not part of a
 * printable one. Returns the size; there is no terminator. */
size_t utf8_copy_printable(struct bytes text, char *out, size_t room);
/* `text` without a last character that was cut in the middle. */
struct bytes utf8_drop_partial(struct bytes text);
/* Writes the character with that code point, and returns its size. */
size_t utf8_encode(uint32_t point, uint8_t out[4]);

#endif
