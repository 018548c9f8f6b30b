/* Operations that make a new string of the one that is there. */
#include "base/decimal.h"
#include "base/err.h"
#include "base/mark.h"
#include "db/machine/machine_private.h"
#include "db/types/encodings.h"

int string_append(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value old;
    const int err = value_read(machine, request->args[0], &old);
    if (err != Q_OK) {
        return err;
    }
    const size_t size = old.contents.size + request->args[1].size;
    if (old.exists && old.type != VALUE_STRING) {
        reply_wrong_type(reply);
    } else if (size > VALUE_SIZE_MAX) {
        reply_error(reply, "TOOBIG", "the value would exceed %zu bytes", VALUE_SIZE_MAX);
    } else {
        struct buf joined = {0};
        buf_append(&joined, old.contents);
        buf_append(&joined, request->args[1]);
        string_write(machine, request->args[0], buf_bytes(&joined), old.expires_ms);
        buf_deinit(&joined);
        reply_integer(reply, (int64_t)size);
    }
    value_release(machine, &old);
    return Q_OK;
}

int string_set_range(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value old;
    const int err = value_read(machine, request->args[0], &old);
    if (err != Q_OK) {
        return err;
    }
    const struct bytes part = request->args[1];
    const size_t end = (size_t)request->a + part.size;
    if (old.exists && old.type != VALUE_STRING) {
        reply_wrong_type(reply);
    } else if (part.size == 0) {
        reply_integer(reply, (int64_t)old.contents.size);
    } else if (request->a < 0 || (uint64_t)request->a > VALUE_SIZE_MAX || end > VALUE_SIZE_MAX) {
        reply_error(reply, "TOOBIG", "the value would exceed %zu bytes", VALUE_SIZE_MAX);
    } else {
        const size_t size = end > old.contents.size ? end : old.contents.size;
        struct buf text = {0};
        uint8_t *bytes = buf_reserve(&text, size);
        memset(bytes, 0, size);
        if (old.contents.size > 0) {
            memcpy(bytes, old.contents.data, old.contents.size);
        }
        memcpy(bytes + request->a, part.data, part.size);
        buf_added(&text, size);
        string_write(machine, request->args[0], buf_bytes(&text), old.expires_ms);
        buf_deinit(&text);
        reply_integer(reply, (int64_t)size);
    }
    value_release(machine, &old);
    return Q_OK;
}

int string_increment(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value old;
    const int err = value_read(machine, request->args[0], &old);
    if (err != Q_OK) {
        return err;
    }
    int64_t number = 0;
    int64_t sum = 0;
    if (old.exists && old.type != VALUE_STRING) {
        reply_wrong_type(reply);
    } else if (old.exists && !bytes_to_int64(old.contents, &number)) {
        Q_MARK(MACHINE_NOT_A_NUMBER);
        reply_error(reply, "ERR", "value is not an integer or out of range");
    } else if (__builtin_add_overflow(number, request->a, &sum)) {
        reply_error(reply, "ERR", "increment or decrement would overflow");
    } else {
        uint8_t text[20];
        const size_t size = bytes_from_int64(sum, text);
        string_write(machine, request->args[0], bytes_of(text, size), old.expires_ms);
        reply_integer(reply, sum);
    }
    value_release(machine, &old);
    return Q_OK;
}

const char *decimal_sum(struct bytes number,
                        struct bytes delta,
                        const char *not_a_number,
                        uint8_t text[DECIMAL_TEXT_MAX],
                        size_t *out_size)
{
    decimal a = 0;
    decimal b = 0;
    decimal sum = 0;
    if (!decimal_read(number, &a)) {
        return not_a_number;
    }
    if (!decimal_read(delta, &b) || !decimal_add(a, b, &sum)) {
        return "the sum would have more than 20 digits before the point";
    }
    *out_size = decimal_print(sum, text);
    return NULL;
}

int string_increment_float(struct machine *machine,
                           const struct request *request,
                           struct buf *reply)
{
    struct value old;
    const int err = value_read(machine, request->args[0], &old);
    if (err != Q_OK) {
        return err;
    }
    uint8_t text[DECIMAL_TEXT_MAX];
    struct bytes sum = {.data = text};
    const struct bytes number = old.exists ? old.contents : bytes_of_text("0");
    if (old.exists && old.type != VALUE_STRING) {
        reply_wrong_type(reply);
    } else {
        const char *refusal =
            decimal_sum(number, request->args[1], "value is not a valid float", text, &sum.size);
        if (refusal != NULL) {
            reply_error(reply, "ERR", "%s", refusal);
        } else {
            string_write(machine, request->args[0], sum, old.expires_ms);
            reply_bulk(reply, sum);
        }
    }
    value_release(machine, &old);
    return Q_OK;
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

bool parse_float(struct parse *parse)
{
    decimal delta = 0;
    return decimal_read(parse->args[parse->arg_count - 1], &delta) ||
           parse_refuse(parse->error, "value is not a valid float");
}
