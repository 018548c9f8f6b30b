#include "db/text/timeout.h"

#include "db/parse.h"
#include "db/text/double.h"

/* 2^63. */
#define TIMEOUT_MS_END 9223372036854775808.0

bool parse_timeout(struct bytes text, uint64_t *out_ms, struct buf *error)
{
    double seconds = 0;
    if (!double_read(text, &seconds)) {
        return parse_refuse(error, "timeout is not a float or out of range");
    }
    const double ms = seconds * 1000;
    if (ms < 0) {
        return parse_refuse(error, "timeout is negative");
    }
    if (ms >= TIMEOUT_MS_END) {
        return parse_refuse(error, "timeout is out of range");
    }
    const uint64_t whole = (uint64_t)ms;
    *out_ms = (double)whole < ms ? whole + 1 : whole;
    return true;
}

bool parse_timeout_ms(struct bytes text, uint64_t *out_ms, struct buf *error)
{
    int64_t ms = 0;
    if (!bytes_to_int64(text, &ms)) {
        return parse_refuse(error, "timeout is not an integer or out of range");
    }
    if (ms < 0) {
        return parse_refuse(error, "timeout is negative");
    }
    *out_ms = (uint64_t)ms;
    return true;
}
