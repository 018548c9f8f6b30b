/* Commands that modify an existing string: APPEND, SETRANGE, and the integer and float
 * increments. */
#include "base/err.h"
#include "base/mark.h"
#include "db/types/encodings.h"
#include "db/types/float_sum.h"
#include "db/types/string/string_value.h"

static int write_part(struct string *string, uint64_t offset, struct bytes part, struct buf *reply)
{
    /* Check the offset alone first, because offset + size could overflow. */
    if (!string_size_fits(string->machine, offset, reply) ||
        !string_size_fits(string->machine, offset + part.size, reply)) {
        return Q_OK;
    }
    const int err = string_patch(string, offset, part);
    reply_integer(reply, (int64_t)string->size);
    return err;
}

static int append_value(struct string *string, const void *parsed, struct buf *reply)
{
    const struct request *request = parsed;
    return write_part(string, string->size, request->args[1], reply);
}

int string_append(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], append_value, request, reply);
}

static int set_range(struct string *string, const void *parsed, struct buf *reply)
{
    const struct request *request = parsed;
    if (request->args[1].size == 0) {
        reply_integer(reply, (int64_t)string->size);
        return Q_OK;
    }
    return write_part(string, (uint64_t)request->a, request->args[1], reply);
}

int string_set_range(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], set_range, request, reply);
}

static int increment_value(struct string *string, const void *parsed, struct buf *reply)
{
    const struct request *request = parsed;
    uint8_t text[20];
    struct bytes old = {0};
    int err = string_view(string, 0, sizeof text + 1, &old); /* Longer than any integer. */
    if (err != Q_OK) {
        return err;
    }
    int64_t number = 0;
    int64_t sum = 0;
    if (string->value.exists && !bytes_to_int64(old, &number)) {
        Q_MARK(MACHINE_NOT_A_NUMBER);
        reply_error(reply, "ERR", "value is not an integer or out of range");
    } else if (__builtin_add_overflow(number, request->a, &sum)) {
        reply_error(reply, "ERR", "increment or decrement would overflow");
    } else {
        err = string_replace(string, bytes_of(text, bytes_from_int64(sum, text)));
        reply_integer(reply, sum);
    }
    return err;
}

int string_increment(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], increment_value, request, reply);
}

static int increment_float(struct string *string, const void *parsed, struct buf *reply)
{
    const struct request *request = parsed;
    struct bytes number = bytes_of_text("0");
    const size_t size = is_large_bitmap(string->size) ? 0 : string->size; /* Large: not a number. */
    const int err = string->value.exists ? string_view(string, 0, size, &number) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    uint8_t text[FLOAT_SUM_TEXT_MAX];
    struct bytes sum = {.data = text};
    const char *refusal = float_sum(string->machine, number, request->args[1],
                                    "value is not a valid float", text, &sum.size);
    if (refusal != NULL) {
        reply_error(reply, "ERR", "%s", refusal);
        return Q_OK;
    }
    reply_bulk(reply, sum);
    return string_replace(string, sum);
}

int string_increment_float(struct machine *machine,
                           const struct request *request,
                           struct buf *reply)
{
    return string_run(machine, request->args[0], increment_float, request, reply);
}

/* ---- parsers (encodings.h) ---- */

bool parse_setrange(struct parse *parse)
{
    const struct request *request = parse->request;
    const size_t size = request->args[1].size;
    parse->value_size = size > 0 ? (uint64_t)request->a + size : 0;
    return request->a >= 0 || parse_refuse(parse->error, "offset is out of range");
}

bool parse_decrby(struct parse *parse)
{
    return !__builtin_sub_overflow(0, parse->request->a, &parse->request->a) ||
           parse_refuse(parse->error, "decrement would overflow");
}
