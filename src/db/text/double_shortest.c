/* Prints a double with the fewest digits that read back as the same value. */
#include "base/check.h"
#include "base/cursor.h"
#include "db/text/double.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

__extension__ typedef unsigned __int128 uint128;

#define HIDDEN_BIT (UINT64_C(1) << 52)

/* digits * 10^exponent */
struct scaled {
    uint64_t digits;
    int exponent;
};

/* Steele and White's digit generation, exact in 128 bits, for a value of at least 2^-64 that is not
 * an integer. `rest` and the distances to the rounding boundaries count quarters of the last
 * bit. */
static struct scaled scale_fraction(double value)
{
    uint64_t bits = 0;
    memcpy(&bits, &value, sizeof bits);
    const uint64_t mantissa = (bits & (HIDDEN_BIT - 1)) | HIDDEN_BIT;
    const unsigned shift = 1077 - (unsigned)(bits >> 52);
    const uint128 one = (uint128)1 << shift;
    uint128 rest = ((uint128)mantissa << 2) & (one - 1);
    uint128 above = 2;
    uint128 below = mantissa == HIDDEN_BIT ? 1 : 2;
    struct scaled result = {.digits = (uint64_t)value};
    while (rest >= below && rest + above <= one) {
        rest *= 10;
        above *= 10;
        below *= 10;
        result.digits = result.digits * 10 + (uint64_t)(rest >> shift);
        result.exponent--;
        rest &= one - 1;
    }
    result.digits += rest + above > one && (rest >= below || 2 * rest >= one) ? 1 : 0;
    return result;
}

/* Tries ever more digits until they read back. Works for any positive finite value, but is much
 * slower. */
static struct scaled scale_by_trial(double value)
{
    char text[DOUBLE_TEXT_MAX];
    int decimals = isnormal(value) ? 13 : -1;
    do {
        const int size = snprintf(text, sizeof text, "%.*e", ++decimals, value);
        Q_CHECK(size > 0 && size < DOUBLE_TEXT_MAX);
    } while (decimals < 16 && strtod(text, NULL) != value);
    struct scaled result = {0};
    const char *at = text;
    for (; *at != 'e'; at++) {
        result.digits = *at == '.' ? result.digits : result.digits * 10 + (uint64_t)(*at - '0');
    }
    result.exponent = (int)strtod(at + 1, NULL) - decimals;
    return result;
}

static void write_zeros(struct writer *w, int count)
{
    for (int i = 0; i < count; i++) {
        write_u8(w, '0');
    }
}

/* With a decimal point after `whole` digits, unless that is the end. */
static void write_digits(struct writer *w, struct bytes digits, int whole)
{
    const size_t before = whole <= 0 ? 0 : (size_t)whole;
    if (before >= digits.size) {
        write_bytes(w, digits);
        write_zeros(w, whole - (int)digits.size);
        return;
    }
    write_bytes(w, before > 0 ? bytes_of(digits.data, before) : bytes_of_text("0"));
    write_u8(w, '.');
    write_zeros(w, -whole);
    write_bytes(w, bytes_of(digits.data + before, digits.size - before));
}

/* Uses an exponent where Redis does. */
static void write_scaled(struct writer *w, struct scaled number)
{
    while (number.digits % 10 == 0) {
        number.digits /= 10;
        number.exponent++;
    }
    uint8_t text[20];
    const struct bytes digits = bytes_of(text, bytes_from_int64((int64_t)number.digits, text));
    const int magnitude = number.exponent + (int)digits.size - 1;
    if ((number.exponent >= -6 && number.exponent <= 7) || (magnitude >= -3 && magnitude <= 3)) {
        write_digits(w, digits, magnitude + 1);
        return;
    }
    write_digits(w, digits, 1);
    write_bytes(w, bytes_of_text(magnitude < 0 ? "e" : "e+"));
    write_bytes(w, bytes_of(text, bytes_from_int64(magnitude, text)));
}

struct bytes double_print_shortest(double value, uint8_t room[DOUBLE_TEXT_MAX])
{
    const double size = fabs(value);
    if (size <= 0x1p62 && value == (double)(int64_t)value && (value != 0 || !signbit(value))) {
        return bytes_of(room, bytes_from_int64((int64_t)value, room));
    }
    if (value == 0 || !isfinite(value)) {
        return double_print(isnan(value) ? size : value, room);
    }
    struct writer w = writer_of(room, DOUBLE_TEXT_MAX);
    if (value < 0) {
        write_u8(&w, '-');
    }
    write_scaled(&w,
                 size >= 0x1p-64 && size < 0x1p52 ? scale_fraction(size) : scale_by_trial(size));
    Q_CHECK(!w.failed);
    return bytes_of(room, writer_size(&w));
}
