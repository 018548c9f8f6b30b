/* Prints and parses the text form of a context, the list of concurrent values (siblings) that a
 * client has read (crdt.h). Each sibling is written as origin.time in hex, and they are joined by
 * '_'. */
#include "core/leaderless/crdt/crdt.h"

static char *print_hex(char *out, uint64_t number)
{
    static const char DIGITS[] = "0123456789abcdef";
    unsigned shift = 60;
    while (shift > 0 && number >> shift == 0) {
        shift -= 4;
    }
    for (;; shift -= 4) {
        *out++ = DIGITS[number >> shift & 15];
        if (shift == 0) {
            return out;
        }
    }
}

size_t crdt_context_print(const struct crdt_context *context, char *out)
{
    char *at = out;
    for (size_t i = 0; i < context->count; i++) {
        if (i > 0) {
            *at++ = '_';
        }
        at = print_hex(at, context->dots[i].origin);
        *at++ = '.';
        at = print_hex(at, context->dots[i].hlc);
    }
    return (size_t)(at - out);
}

/* Parses a hex number up to `end` or the end of the text. Returns false if it is empty, malformed
 * or above `max`. */
static bool parse_hex(struct reader *r, char end, uint64_t max, uint64_t *out_number)
{
    const uint8_t *start = r->at;
    *out_number = 0;
    while (reader_left(r) > 0 && *r->at != (uint8_t)end) {
        const unsigned c = *r->at;
        const unsigned digit = c >= '0' && c <= '9'   ? c - '0'
                               : c >= 'a' && c <= 'f' ? c - 'a' + 10
                                                      : 16;
        if (digit > 15 || *out_number > (max - digit) / 16) {
            return false;
        }
        *out_number = *out_number * 16 + digit;
        r->at++;
    }
    return r->at > start;
}

bool crdt_context_parse(struct bytes text, struct crdt_context *out_context)
{
    struct reader r = reader_of(text);
    out_context->count = 0;
    while (reader_left(&r) > 0) {
        uint64_t origin = 0;
        struct dot dot = {0};
        if (out_context->count == CRDT_SIBLINGS_MAX || !parse_hex(&r, '.', UINT32_MAX, &origin) ||
            read_u8(&r) != '.' || !parse_hex(&r, '_', UINT64_MAX, &dot.hlc) || dot.hlc == 0) {
            return false;
        }
        dot.origin = (origin_id)origin;
        const size_t count = out_context->count;
        if (count > 0 && dot_compare(out_context->dots[count - 1], dot) >= 0) {
            return false;
        }
        out_context->dots[out_context->count++] = dot;
        if (reader_left(&r) > 0 && (read_u8(&r) != '_' || reader_left(&r) == 0)) {
            return false;
        }
    }
    return !r.failed;
}
