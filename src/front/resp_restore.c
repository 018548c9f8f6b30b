/* Q.RESTORE: how `quorate restore` writes the parts of a leaderless value. */
#include "front/resp_handlers.h"
#include "front/resp_session.h"

#define TYPE_AT 2

static bool refuse(struct call *call, const char *text)
{
    resp_print_error_format(call->out, "ERR", "%s", text);
    return false;
}

/* The key is moved in front of the data, which begins at `data_at`. */
static bool take_data(struct call *call, size_t data_at)
{
    call->args[data_at - 1] = call->args[1];
    call->request.args = call->args + data_at - 1;
    call->request.arg_count = call->arg_count - data_at + 1;
    return true;
}

static bool prepare_string(struct call *call)
{
    struct request *request = &call->request;
    if (!call_integer(call, call->args[TYPE_AT + 1], &request->b) ||
        !call_integer(call, call->args[TYPE_AT + 2], &request->a)) {
        return false;
    }
    if (request->b < 1 || request->b > RESTORE_POSITION_MAX || request->a < 0) {
        return refuse(call, "the position must be 1 to 4294967295, and the expiry time in Unix "
                            "milliseconds or 0");
    }
    request->flags = request->a > 0 ? REQUEST_EXPIRES | REQUEST_ABSOLUTE : 0;
    return take_data(call, TYPE_AT + 3);
}

bool prepare_q_restore(struct call *call)
{
    const struct bytes type = call->args[TYPE_AT];
    const size_t count = call->arg_count - TYPE_AT - 1;
    if (bytes_equal_word(type, "STRING") && count == 3) {
        return prepare_string(call);
    }
    const bool is_hash = bytes_equal_word(type, "HASH") && count % 2 == 0;
    if (!is_hash && !bytes_equal_word(type, "SET")) {
        return refuse(call, "syntax error");
    }
    call->request.b = is_hash ? RESTORE_FIELDS : RESTORE_MEMBERS;
    return take_data(call, TYPE_AT + 1);
}
