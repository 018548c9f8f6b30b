#include "base/text/decimal.h"

#define DECIMALS     17 /* Fractional digits. */
#define EXPONENT_MAX 99

#define TEXT_MAX 5120 /* The longest input, as in Redis. */
/* 10^20 in units of 10^-17. Twice as much still fits 128 bits. */
#define LIMIT ((decimal)INT64_C(1000000000000000000) * 10 * INT64_C(1000000000000000000))

/* The digits of a number as an integer, and how many of them follow the point. Digits beyond the
 * precision are dropped and only adjust `behind_point`. */
struct digits {
    decimal value;
    int behind_point;
    bool has_digits;
    bool has_point;
};

static bool take_digit(struct digits *digits, uint8_t c)
{
    if (c == '.' && !digits->has_point) {
        digits->has_point = true;
        return true;
    }
    if (c < '0' || c > '9') {
        return false;
    }
    digits->has_digits = true;
    if (digits->value < LIMIT / 10) {
        digits->value = digits->value * 10 + (c - '0');
        digits->behind_point += digits->has_point;
    } else {
        digits->behind_point -= !digits->has_point;
    }
    return true;
}

/* Reads the text after the E: "+3", "-3" or "3". The magnitude is capped at EXPONENT_MAX. */
static bool read_exponent(struct bytes text, int *out_exponent)
{
    const bool has_sign = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
    int value = 0;
    for (size_t i = has_sign; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') {
            return false;
        }
        value = value * 10 + (text.data[i] - '0');
        value = value > EXPONENT_MAX ? EXPONENT_MAX : value;
    }
    *out_exponent = has_sign && text.data[0] == '-' ? -value : value;
    return text.size > has_sign;
}

bool decimal_read(struct bytes text, decimal *out_value)
{
    const bool has_sign = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
    struct digits digits = {0};
    size_t at = has_sign;
    while (at < text.size && at <= TEXT_MAX && take_digit(&digits, text.data[at])) {
        at++;
    }
    int exponent = 0;
    if (at < text.size) {
        const bool is_exponent = text.data[at] == 'e' || text.data[at] == 'E';
        const struct bytes rest = bytes_of(text.data + at + 1, text.size - at - 1);
        if (!is_exponent || !read_exponent(rest, &exponent)) {
            return false;
        }
    }
    decimal value = digits.value;
    int shift = exponent - digits.behind_point + DECIMALS;
    for (; shift < 0 && value != 0; shift++) {
        value /= 10;
    }
    for (; shift > 0 && value != 0; shift--) {
        if (value >= LIMIT / 10) {
            return false;
        }
        value *= 10;
    }
    *out_value = has_sign && text.data[0] == '-' ? -value : value;
    return digits.has_digits && value < LIMIT && text.size <= TEXT_MAX;
}

bool decimal_add(decimal a, decimal b, decimal *out_sum)
{
    const decimal sum = a + b; /* Cannot overflow: both are below LIMIT. */
    *out_sum = sum;
    return sum < LIMIT && sum > -LIMIT;
}

size_t decimal_print(decimal value, uint8_t out[DECIMAL_TEXT_MAX])
{
    uint8_t reversed[DECIMAL_TEXT_MAX];
    size_t count = 0;
    decimal rest = value < 0 ? -value : value;
    int behind_point = DECIMALS;
    for (; behind_point > 0 && rest % 10 == 0; behind_point--) {
        rest /= 10;
    }
    for (int i = 0; rest != 0 || i <= behind_point; i++) {
        if (i == behind_point && i > 0) {
            reversed[count++] = '.';
        }
        reversed[count++] = (uint8_t)('0' + (int)(rest % 10));
        rest /= 10;
    }
    if (value < 0) {
        reversed[count++] = '-';
    }
    for (size_t i = 0; i < count; i++) {
        out[i] = reversed[count - 1 - i];
    }
    return count;
}
