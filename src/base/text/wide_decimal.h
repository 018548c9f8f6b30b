/* Sums of decimal numbers beyond the range of base/text/decimal.h, up to that of Redis's long
 * double. They are as exact, and have the same 17 digits behind the point, but work digit by digit.
 */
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

/* Reads what decimal_read reads. False: it is no number, or too large. */
bool wide_decimal_read(struct bytes text, struct wide_decimal *out_value);
/* False: the result is too large, and `sum` is of no use. */
bool wide_decimal_add(struct wide_decimal *sum, const struct wide_decimal *other);
/* As decimal_print. */
size_t wide_decimal_print(const struct wide_decimal *value, uint8_t out[WIDE_DECIMAL_TEXT_MAX]);

#endif
