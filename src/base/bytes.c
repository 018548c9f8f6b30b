#include "base/bytes.h"

static uint8_t upper_of(uint8_t c)
{
    return c >= 'a' && c <= 'z' ? (uint8_t)(c - 'a' + 'A') : c;
}

bool bytes_equal_word(struct bytes a, const char *upper)
{
    for (size_t i = 0; i < a.size; i++) {
        if (upper[i] == '\0' || upper_of(a.data[i]) != (uint8_t)upper[i]) {
            return false;
        }
    }
    return upper[a.size] == '\0';
}

void bytes_to_text(struct bytes a, char *out, size_t size)
{
    const size_t length = a.size < size ? a.size : size - 1;
    if (length > 0) {
        memmove(out, a.data, length);
    }
    out[length] = '\0';
}

bool bytes_to_int64(struct bytes a, int64_t *out_value)
{
    const bool negative = a.size > 0 && a.data[0] == '-';
    const size_t count = a.size - negative;
    if (count == 0 || count > 19 || (a.data[negative] == '0' && a.size > 1)) {
        return false;
    }
    uint64_t value = 0;
    for (size_t i = negative; i < a.size; i++) {
        const uint64_t digit = (uint64_t)a.data[i] - '0';
        if (digit > 9) {
            return false;
        }
        value = value * 10 + digit;
    }
    /* 19 digits always fit in 64 unsigned bits, so only the signed range is left to check. */
    if (value > (uint64_t)INT64_MAX + (negative ? 1 : 0)) {
        return false;
    }
    *out_value = negative ? (int64_t)(~value + 1) : (int64_t)value;
    return true;
}

size_t bytes_from_int64(int64_t value, uint8_t out[20])
{
    uint64_t rest = value < 0 ? ~(uint64_t)value + 1 : (uint64_t)value;
    size_t size = value < 0 ? 2 : 1;
    /* `rest` is at most 2^63, so the power of ten stops before it overflows. */
    for (uint64_t power = 10; power <= rest; power *= 10) {
        size++;
    }
    out[0] = '-';
    uint8_t *at = out + size - 1;
    for (; rest >= 10; rest /= 10) {
        *at-- = (uint8_t)('0' + rest % 10);
    }
    *at = (uint8_t)('0' + rest);
    return size;
}
