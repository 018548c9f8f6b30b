#include "db/text/double.h"

#include "base/check.h"
#include "db/parse.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define SIGN_BIT (UINT64_C(1) << 63)

#define EXACT_INTEGER_MAX (INT64_C(1) << 53)

/* False unless strtod takes the whole text for a number. */
static bool convert_text(struct bytes text, double *out_value, bool *out_is_in_range)
{
    int64_t integer = 0;
    if (bytes_to_int64(text, &integer) && integer != 0) {
        *out_value = (double)integer;
        *out_is_in_range = true;
        return true;
    }
    struct buf copy = {0};
    buf_append(&copy, text);
    buf_append_uint(&copy, 0, 1);
    const char *start = (const char *)buf_bytes(&copy).data;
    char *end = NULL;
    errno = 0;
    const double value = strtod(start, &end);
    *out_is_in_range = errno != ERANGE || (!isinf(value) && value != 0);
    *out_value = value;
    const bool is_whole = (size_t)(end - start) == text.size;
    buf_deinit(&copy);
    return is_whole && !isnan(value);
}

bool double_read(struct bytes text, double *out_value)
{
    double value = 0;
    bool is_in_range = false;
    if (text.size == 0 || text.data[0] <= ' ' || !convert_text(text, &value, &is_in_range) ||
        !is_in_range) {
        return false;
    }
    *out_value = value;
    return true;
}

bool double_read_bound(struct bytes text, double *out_value)
{
    double value = 0;
    bool is_in_range = false;
    if (!convert_text(text, &value, &is_in_range)) {
        return false;
    }
    *out_value = value;
    return true;
}

struct bytes double_print(double value, uint8_t room[DOUBLE_TEXT_MAX])
{
    const bool is_small = value > (double)-EXACT_INTEGER_MAX && value < (double)EXACT_INTEGER_MAX;
    if (is_small && value != 0 && value == (double)(int64_t)value) {
        return bytes_of(room, bytes_from_int64((int64_t)value, room));
    }
    const int size = snprintf((char *)room, DOUBLE_TEXT_MAX, "%.17g", value);
    Q_CHECK(size > 0 && size < DOUBLE_TEXT_MAX);
    return bytes_of(room, (size_t)size);
}

uint64_t double_encode_ordered(double value)
{
    uint64_t bits = 0;
    if (value != 0) {
        memcpy(&bits, &value, sizeof bits);
    }
    return (bits & SIGN_BIT) != 0 ? ~bits : bits | SIGN_BIT;
}

double double_decode_ordered(uint64_t code)
{
    const uint64_t bits = (code & SIGN_BIT) != 0 ? code & ~SIGN_BIT : ~code;
    double value = 0;
    memcpy(&value, &bits, sizeof value);
    return value;
}

void reply_double(struct buf *out, double value, bool is_shortest)
{
    uint8_t room[DOUBLE_TEXT_MAX];
    const struct bytes text = (is_shortest ? double_print_shortest : double_print)(value, room);
    reply_write(out, (struct reply_item){.kind = REPLY_DOUBLE, .bytes = text});
}

bool parse_double(struct bytes text, double *out_value, struct buf *error)
{
    return double_read(text, out_value) || parse_refuse(error, "value is not a valid float");
}
