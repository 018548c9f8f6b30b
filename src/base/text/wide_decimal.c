#include "base/text/wide_decimal.h"

#define TEXT_MAX 5120 /* The longest input, as in Redis. */
/* With a larger exponent every digit of a text is out of range. */
#define EXPONENT_MAX 20000

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

/* Removes a leading sign from the text. Returns true if it was a minus. */
static bool take_sign(struct bytes *text)
{
    const bool is_minus = text->size > 0 && text->data[0] == '-';
    if (is_minus || (text->size > 0 && text->data[0] == '+')) {
        *text = bytes_of(text->data + 1, text->size - 1);
    }
    return is_minus;
}

/* `text` starts at the E. An empty text gives the exponent 0. */
static bool read_exponent(struct bytes text, int *out_exponent)
{
    if (text.size == 0) {
        *out_exponent = 0;
        return true;
    }
    struct bytes digits = bytes_of(text.data + 1, text.size - 1);
    const bool is_negative = take_sign(&digits);
    int value = 0;
    for (size_t i = 0; i < digits.size; i++) {
        if (!is_digit(digits.data[i])) {
            return false;
        }
        value = value < EXPONENT_MAX ? value * 10 + (digits.data[i] - '0') : value;
    }
    *out_exponent = is_negative ? -value : value;
    return digits.size > 0 && (text.data[0] == 'e' || text.data[0] == 'E');
}

bool wide_decimal_read(struct bytes text, struct wide_decimal *out_value)
{
    if (text.size == 0 || text.size > TEXT_MAX) {
        return false;
    }
    *out_value = (struct wide_decimal){.is_negative = take_sign(&text)};
    size_t end = 0;
    size_t point = SIZE_MAX;
    while (end < text.size &&
           (is_digit(text.data[end]) || (text.data[end] == '.' && point == SIZE_MAX))) {
        point = text.data[end] == '.' ? end : point;
        end++;
    }
    const bool has_digits = end > (point == SIZE_MAX ? 0 : 1);
    int exponent = 0;
    if (!has_digits || !read_exponent(bytes_of(text.data + end, text.size - end), &exponent)) {
        return false;
    }
    int place = WIDE_DECIMAL_INTEGER_DIGITS - (int)(point < end ? point : end) - exponent;
    for (size_t i = 0; i < end && place < WIDE_DECIMAL_DIGITS; i++) {
        if (place < 0 && i != point && text.data[i] != '0') {
            return false;
        }
        if (place >= 0 && i != point) {
            out_value->digits[place] = (uint8_t)(text.data[i] - '0');
        }
        place += i != point ? 1 : 0;
    }
    return true;
}

bool wide_decimal_add(struct wide_decimal *sum, const struct wide_decimal *other)
{
    const bool is_larger = memcmp(sum->digits, other->digits, sizeof sum->digits) >= 0;
    const struct wide_decimal *large = is_larger ? sum : other;
    const struct wide_decimal *small = is_larger ? other : sum;
    const int sign = sum->is_negative == other->is_negative ? 1 : -1;
    int carry = 0;
    for (size_t i = WIDE_DECIMAL_DIGITS; i-- > 0;) {
        const int digit = large->digits[i] + sign * small->digits[i] + carry;
        carry = (digit > 9) - (digit < 0);
        sum->digits[i] = (uint8_t)(digit - 10 * carry);
    }
    sum->is_negative = large->is_negative;
    return carry == 0;
}

size_t wide_decimal_print(const struct wide_decimal *value, uint8_t out[WIDE_DECIMAL_TEXT_MAX])
{
    size_t first = 0;
    size_t end = WIDE_DECIMAL_DIGITS;
    while (first < WIDE_DECIMAL_INTEGER_DIGITS - 1 && value->digits[first] == 0) {
        first++;
    }
    while (end > WIDE_DECIMAL_INTEGER_DIGITS && value->digits[end - 1] == 0) {
        end--;
    }
    size_t size = 0;
    if (value->is_negative && (end - first > 1 || value->digits[first] != 0)) {
        out[size++] = '-';
    }
    for (size_t i = first; i < end; i++) {
        if (i == WIDE_DECIMAL_INTEGER_DIGITS) {
            out[size++] = '.';
        }
        out[size++] = (uint8_t)('0' + value->digits[i]);
    }
    return size;
}
