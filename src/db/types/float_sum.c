#include "db/types/float_sum.h"

#include "base/text/decimal.h"
#include "db/text/double.h"
#include "db/types/encodings.h"

#include <math.h>

#define NOT_FINITE "increment would produce NaN or Infinity"

const char *float_sum(const struct machine *machine,
                      struct bytes number,
                      struct bytes delta,
                      const char *not_a_number,
                      uint8_t text[FLOAT_SUM_TEXT_MAX],
                      size_t *out_size)
{
    decimal a = 0;
    decimal b = 0;
    decimal sum = 0;
    const bool is_read = decimal_read(number, &a);
    if (is_read && decimal_read(delta, &b) && decimal_add(a, b, &sum)) {
        *out_size = decimal_print(sum, text);
        return NULL;
    }
    if (!machine_has_trees(machine)) {
        return is_read ? "the sum would have more than 20 digits before the point" : not_a_number;
    }
    struct wide_decimal wide;
    struct wide_decimal wide_delta;
    if (!wide_decimal_read(number, &wide)) {
        return not_a_number;
    }
    if (!wide_decimal_read(delta, &wide_delta) || !wide_decimal_add(&wide, &wide_delta)) {
        return NOT_FINITE;
    }
    *out_size = wide_decimal_print(&wide, text);
    return NULL;
}

/* ---- parsers (encodings.h) ---- */

bool parse_float(struct parse *parse)
{
    const struct bytes text = parse->args[parse->arg_count - 1];
    decimal delta = 0;
    struct wide_decimal wide;
    if (decimal_read(text, &delta) || wide_decimal_read(text, &wide)) {
        return true;
    }
    double value = 0;
    if (!double_read(text, &value) || !isinf(value)) {
        return parse_refuse(parse->error, "value is not a valid float");
    }
    const bool is_field = parse->request->op == OP_HINCRBYFLOAT;
    return parse_refuse(parse->error, is_field ? "value is NaN or Infinity" : NOT_FINITE);
}
