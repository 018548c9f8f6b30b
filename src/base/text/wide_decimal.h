/* Adds decimal numbers beyond the range of base/text/decimal.h, up to the range of Redis's long
 * double. Sums are exact and have 17 fractional digits, as there, but are computed digit by
 * digit. */
#ifndef Q_BASE_TEXT_WIDE_DECIMAL_H
#define Q_BASE_TEXT_WIDE_DECIMAL_H

#include "base/bytes.h"

#define WIDE_DECIMAL_INTEGER_DIGITS  4932
#define WIDE_DECIMAL_FRACTION_DIGITS 17
#define WIDE_DECIMAL_DIGITS          (WIDE_DECIMAL_INTEGER_DIGITS + WIDE_DECIMAL_FRACTION_DIGITS)
#define WIDE_DECIMAL_TEXT_MAX        (WIDE_DECIMAL_DIGITS + 2)

struct wide_decimal {
    uint8_t digits[WIDE_DECIMAL_DIGITS]; /* The most significant first. */
    bool is_negative;
};

/* Accepts the syntax of decimal_read. Returns false if the text is not a number or is too large. */
bool wide_decimal_read(struct bytes text, struct wide_decimal *out_value);
/* Adds `other` to `sum`. Returns false if the result is too large; `sum` is then invalid. */
bool wide_decimal_add(struct wide_decimal *sum, const struct wide_decimal *other);
/* Prints the shortest form, without an exponent or a terminator. Returns its size. */
size_t wide_decimal_print(const struct wide_decimal *value, uint8_t out[WIDE_DECIMAL_TEXT_MAX]);

#endif
