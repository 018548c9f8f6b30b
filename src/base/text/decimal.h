/* Fixed-point decimal numbers with 17 fractional digits, for INCRBYFLOAT and HINCRBYFLOAT.
 *
 * Every replica applies an increment itself and must get the same text on any machine. Binary
 * floating point does not guarantee that (long double has a different size on ARM), and it turns
 * 0.1 + 0.2 into 0.30000000000000004. These numbers are 128-bit integers in units of 10^-17, so
 * sums are exact. Redis also prints 17 fractional digits.
 */
#ifndef Q_BASE_TEXT_DECIMAL_H
#define Q_BASE_TEXT_DECIMAL_H

#include "base/bytes.h"

/* In units of 10^-17. The magnitude of the number is below 10^20. */
__extension__ typedef __int128 decimal;

#define DECIMAL_TEXT_MAX 40

/* Reads "-12.5", ".5", "+3" or "1.5e3", and drops fractional digits after the 17th. Returns false
 * if the text is not a number or is too large. */
bool decimal_read(struct bytes text, decimal *out_value);
/* False: the sum would be too large. */
bool decimal_add(decimal a, decimal b, decimal *out_sum);
/* Prints the shortest form, without an exponent or a terminator. Returns its size. */
size_t decimal_print(decimal value, uint8_t out[DECIMAL_TEXT_MAX]);

#endif
