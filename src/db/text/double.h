/* Converts doubles to and from text, in the forms that Redis reads and prints.
 *
 * Replicas must agree on every bit. They do, because glibc rounds both conversions correctly, and
 * the program never leaves the "C" locale.
 */
#ifndef Q_DB_TEXT_DOUBLE_H
#define Q_DB_TEXT_DOUBLE_H

#include "base/bytes.h"
#include "base/os/buf.h"

#define DOUBLE_TEXT_MAX 32

/* Reads what strtod reads, also "inf" and hexadecimal. False for empty text, leading space,
 * trailing bytes, NaN, and a number that overflows or underflows to zero. */
bool double_read(struct bytes text, double *out_value);
/* For the bounds of a range: only trailing bytes and NaN are refused. Empty text is 0. */
bool double_read_bound(struct bytes text, double *out_value);
/* Prints 17 significant digits, so that double_read returns the same value. The result is in
 * `room`. */
struct bytes double_print(double value, uint8_t room[DOUBLE_TEXT_MAX]);
/* As double_print, but with as few digits as possible, as Redis prints from 7.2 on. */
struct bytes double_print_shortest(double value, uint8_t room[DOUBLE_TEXT_MAX]);

/* Returns an integer that sorts as `value` does, which must not be NaN. -0 becomes 0. */
uint64_t double_encode_ordered(double value);
double double_decode_ordered(uint64_t code);

/* Appends a double as a reply. `is_shortest` is false for old log entries: they hold digests of
 * replies, so their digits must not change. */
void reply_double(struct buf *out, double value, bool is_shortest);
/* double_read; false after appending an error reply. */
bool parse_double(struct bytes text, double *out_value, struct buf *error);

#endif
