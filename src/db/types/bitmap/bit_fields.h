/* Reads and writes integers of 1 to 64 bits at any bit offset of a string, high bit first. */
#ifndef Q_DB_TYPES_BITMAP_BIT_FIELDS_H
#define Q_DB_TYPES_BITMAP_BIT_FIELDS_H

#include "db/types/string/string_value.h"

/* With a `width` other than 0, "#n" means the nth field of that width. False after an error reply.
 */
bool bits_parse_offset(struct bytes text, unsigned width, uint64_t *out_offset, struct buf *error);
/* Bits past the end are zero. */
int bits_read(struct string *string, uint64_t offset, unsigned width, uint64_t *out_value);
/* Writes the low `width` bits of `value`, extending the string if necessary. Does not edit the
 * string if nothing changes. */
int bits_write(struct string *string, uint64_t offset, unsigned width, uint64_t value);

#endif
