/* Builds human-readable messages in a fixed-size buffer, because core may not call printf. */
#ifndef Q_CORE_CLUSTER_TEXT_H
#define Q_CORE_CLUSTER_TEXT_H

#include "base/bytes.h"

/* A string under construction in the caller's buffer. Text that does not fit is cut off. */
struct text {
    char *out;   /* Always terminated. */
    size_t size; /* Room, terminator included. */
    size_t used;
};

/* Returns an empty text in `out`. `size` must be above 0. */
struct text text_of(char *out, size_t size);
void text_bytes(struct text *text, struct bytes bytes);
void text_word(struct text *text, const char *word);
void text_number(struct text *text, uint64_t number);
/* Appends 16 hexadecimal digits. */
void text_hex(struct text *text, uint64_t value);

#endif
