#include "base/text/hex.h"

static const char DIGITS[] = "0123456789abcdef";

static int digit_of(uint8_t c)
{
    const int lower = c | 0x20;
    return c >= '0' && c <= '9' ? c - '0' : lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

int hex_byte_at(struct bytes text, size_t at)
{
    const int high = at + 1 < text.size ? digit_of(text.data[at]) : -1;
    const int low = high >= 0 ? digit_of(text.data[at + 1]) : -1;
    return low >= 0 ? high * 16 + low : -1;
}

bool hex_read(struct bytes text, uint8_t *out, size_t size)
{
    bool is_hex = text.size == 2 * size;
    for (size_t i = 0; is_hex && i < text.size; i++) {
        is_hex = memchr(DIGITS, text.data[i], sizeof DIGITS - 1) != NULL;
    }
    for (size_t i = 0; is_hex && i < size; i++) {
        out[i] = (uint8_t)hex_byte_at(text, 2 * i);
    }
    return is_hex;
}

bool hex_read_u64(struct bytes text, uint64_t *out_value)
{
    uint8_t bytes[sizeof *out_value];
    const bool is_hex = hex_read(text, bytes, sizeof bytes);
    for (size_t i = 0; is_hex && i < sizeof bytes; i++) {
        *out_value = (i > 0 ? *out_value << 8 : 0) | bytes[i];
    }
    return is_hex;
}
