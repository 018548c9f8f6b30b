/* Parses the arguments of Q.REPLACE, Q.REMOVE and Q.RESTORE, which only the leaderless engine
 * executes. */
#include "core/leaderless/crdt/crdt.h"
#include "db/types/encodings.h"

#define TYPE_AT 2

/* The key is moved in front of the data, which begins at `data_at`. */
static bool take_data(struct parse *parse, size_t data_at)
{
    parse->args[data_at - 1] = parse->args[1];
    parse->request->args = parse->args + data_at - 1;
    parse->request->arg_count = parse->arg_count - data_at + 1;
    return true;
}

static bool parse_string(struct parse *parse)
{
    struct request *request = parse->request;
    if (!parse_integer(parse->args[TYPE_AT + 1], &request->b, parse->error) ||
        !parse_integer(parse->args[TYPE_AT + 2], &request->a, parse->error)) {
        return false;
    }
    if (request->b < 1 || request->b > RESTORE_POSITION_MAX || request->a < 0) {
        return parse_refuse(parse->error,
                            "the position must be 1 to 4294967295, and the expiry time in Unix "
                            "milliseconds or 0");
    }
    request->flags = request->a > 0 ? REQUEST_EXPIRES | REQUEST_ABSOLUTE : 0;
    return take_data(parse, TYPE_AT + 3);
}

bool parse_restore(struct parse *parse)
{
    const struct bytes type = parse->args[TYPE_AT];
    const size_t count = parse->arg_count - TYPE_AT - 1;
    if (bytes_equal_word(type, "STRING") && count == 3) {
        return parse_string(parse);
    }
    const bool is_hash = bytes_equal_word(type, "HASH") && count % 2 == 0;
    if (!is_hash && !bytes_equal_word(type, "SET")) {
        return parse_syntax_error(parse->error);
    }
    parse->request->b = is_hash ? RESTORE_FIELDS : RESTORE_MEMBERS;
    return take_data(parse, TYPE_AT + 1);
}

bool parse_replace(struct parse *parse)
{
    struct crdt_context context;
    return crdt_context_parse(parse->args[2], &context) ||
           parse_refuse(
               parse->error,
               "that is no context: Q.SIBLINGS returns one, and the empty one replaces nothing");
}
