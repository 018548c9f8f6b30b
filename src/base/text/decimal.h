/* Decimal numbers with 17 digits behind the point, for INCRBYFLOAT and HINCRBYFLOAT.
 *
 * Every replica applies an increment itself and must come to the same text, whatever machine it
 * runs on. Binary floating point does not promise that (long double has another size on ARM), and
 * it makes 0.30000000000000004 of 0.1 + 0.2. These are integers of 128 bits, in units of 10^-17:
 * sums are exact. Redis prints as many digits behind the point.
 */
#ifndef Q_BASE_TEXT_DECIMAL_H
#define Q_BASE_TEXT_DECIMAL_H

#include "base/bytes.h"

/* In units of 10^-17; below 10^20 in size. */
__extension__ typedef __int128 decimal;

#define DECIMAL_TEXT_MAX 40

/* Reads "-12.5", ".5", "+3", "1.5e3". Digits behind the 17th are cut off. False: it is no number,
 * or too large. */
bool decimal_read(struct bytes text, decimal *out_value);
/* False: the sum would be too large. */
bool decimal_add(decimal a, decimal b, decimal *out_sum);
/* In its shortest form, without an exponent or a terminator; returns the size. */
size_t decimal_print(decimal value, uint8_t out[DECIMAL_TEXT_MAX]);

#endif
