/* Sizes, durations and booleans as people write them in flags, variables and files.
 *
 * Case does not matter, and blanks may stand between a number and its unit. A number is decimal,
 * with no sign or separators. It may have a fraction only with a unit, because a bare "1.000" means
 * one thousand in some countries.
 */
#ifndef Q_BASE_TEXT_QUANTITY_H
#define Q_BASE_TEXT_QUANTITY_H

#include "base/bytes.h"

#define QUANTITY_TEXT_SIZE 24 /* What the format functions write, with the terminator. */

/* Units of durations. */
#define QUANTITY_US UINT64_C(1)
#define QUANTITY_MS UINT64_C(1000)
#define QUANTITY_S  UINT64_C(1000000)

/* "1048576", "512M", "512mb", "512MiB", "512Mi", "0.5G", "64 KB". K, M, G, T and P are powers of
 * 1024 in every spelling. A fraction of a byte is dropped. False: not a size, or 2^64 or more. */
bool quantity_parse_size(struct bytes text, uint64_t *out_size);

/* Parses "5000", "5s", "1.5 min", "1h30m" or "90d" into a count of `unit`. A bare number is taken
 * to be in `unit`. The units are us, ms, s, m, h, d and w, or their names. False: not a duration,
 * not a whole count of `unit`, or 2^64 microseconds or more. */
bool quantity_parse_duration(struct bytes text, uint64_t unit, uint64_t *out_count);

/* true, yes, on or 1; false, no, off or 0. */
bool quantity_parse_boolean(struct bytes text, bool *out_value);

/* With the largest unit that is exact: "64K", "1G", "1000". Returns `out`. */
const char *quantity_format_size(uint64_t size, char out[QUANTITY_TEXT_SIZE]);

#endif
