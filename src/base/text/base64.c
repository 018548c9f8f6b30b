#include "base/text/base64.h"

static const char DIGITS[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_encode(struct bytes in, uint8_t *out)
{
    for (size_t i = 0; i < in.size; i += 3) {
        const size_t count = in.size - i < 3 ? in.size - i : 3;
        uint32_t bits = 0;
        for (size_t j = 0; j < 3; j++) {
            bits = bits << 8 | (j < count ? in.data[i + j] : 0U);
        }
        for (size_t j = 0; j < 4; j++) {
            *out++ = (uint8_t)(j <= count ? DIGITS[bits >> (18 - 6 * j) & 63] : '=');
        }
    }
}

/* Returns -1 if `c` is not a base64 digit. */
static int digit_of(uint8_t c)
{
    if (c >= 'A' && c <= 'Z') {
        return c - 'A';
    }
    if (c >= 'a' && c <= 'z') {
        return c - 'a' + 26;
    }
    if (c >= '0' && c <= '9') {
        return c - '0' + 52;
    }
    return c == '+' ? 62 : c == '/' ? 63 : -1;
}

bool base64_decode(struct bytes text, uint8_t *out, size_t *out_size)
{
    size_t digits = text.size;
    while (digits > 0 && text.size - digits < 2 && text.data[digits - 1] == '=') {
        digits--;
    }
    if (text.size % 4 != 0) {
        return false;
    }
    uint32_t bits = 0;
    size_t size = 0;
    for (size_t i = 0; i < digits; i++) {
        const int digit = digit_of(text.data[i]);
        if (digit < 0) {
            return false;
        }
        bits = bits << 6 | (uint32_t)digit;
        if (i % 4 != 0) {
            out[size++] = (uint8_t)(bits >> (6 - 2 * (i % 4)));
        }
    }
    /* The unused low bits of the last digit must be zero. */
    const uint32_t rest = digits % 4 == 2 ? bits & 15U : digits % 4 == 3 ? bits & 3U : 0U;
    *out_size = size;
    return rest == 0;
}
