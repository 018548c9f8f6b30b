/* Doubles as text, in the forms that Redis reads and prints.
 *
 * Replicas must agree on every bit. They do: glibc rounds both conversions correctly, and the
 * program never leaves the "C" locale.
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
/* With 17 significant digits, so that double_read returns the same value. Returns `room`'s text. */
struct bytes double_print(double value, uint8_t room[DOUBLE_TEXT_MAX]);
/* The same with as few digits as possible, as Redis prints from 7.2 on. */
struct bytes double_print_shortest(double value, uint8_t room[DOUBLE_TEXT_MAX]);

/* A number that sorts as the double does, which is no NaN. -0 becomes 0. */
uint64_t double_encode_ordered(double value);
double double_decode_ordered(uint64_t code);

/* Logged entries have digests of replies, so `is_shortest` needs cluster version 4. */
void reply_double(struct buf *out, double value, bool is_shortest);
/* double_read; false after appending an error reply. */
bool parse_double(struct bytes text, double *out_value, struct buf *error);

#endif
