/* Commands on strings. */
#include "db/version_text.h"
#include "front/resp_handlers.h"

static void take_key_and_value(struct call *call)
{
    call->request.args = call->args + 1;
    call->request.arg_count = 2;
}

static bool take_version(struct call *call, struct bytes text)
{
    if (version_parse(text, &call->request.b)) {
        return true;
    }
    resp_print_error_format(call->out, "ERR",
                            "IFVERSION takes a version that WITHMETA returned in this keyspace");
    return false;
}

/* One option of SET at args[*at]; moves *at behind it. */
static bool set_option(struct call *call, size_t *at)
{
    const uint32_t conditions = REQUEST_NX | REQUEST_XX | REQUEST_IFEQ | REQUEST_IF_VERSION;
    const struct bytes option = call->args[(*at)++];
    uint32_t flag = 0;
    if (bytes_equal_word(option, "GET")) {
        call->request.flags |= REQUEST_RETURN_OLD;
        return true;
    }
    if (bytes_equal_word(option, "NX")) {
        flag = REQUEST_NX;
    } else if (bytes_equal_word(option, "XX")) {
        flag = REQUEST_XX;
    } else if (*at < call->arg_count &&
               (bytes_equal_word(option, "IFEQ") || bytes_equal_word(option, "IFNE"))) {
        flag = REQUEST_IFEQ;
        call->request.b = bytes_equal_word(option, "IFNE") ? CONDITION_NOT : 0;
        /* args[3] was read already: it is this option or one before it. */
        call->args[3] = call->args[(*at)++];
        call->request.arg_count = 3;
    } else if (bytes_equal_word(option, "IFVERSION") && *at < call->arg_count) {
        flag = REQUEST_IF_VERSION;
        if (!take_version(call, call->args[(*at)++])) {
            return false;
        }
    }
    if (flag == 0 || (call->request.flags & conditions) != 0) {
        return call_syntax_error(call);
    }
    call->request.flags |= flag;
    return true;
}

bool prepare_set(struct call *call)
{
    struct call_expiry expiry = {0};
    take_key_and_value(call);
    for (size_t at = 3; at < call->arg_count;) {
        if (!call_expiry_option(call, &at, &expiry) && !set_option(call, &at)) {
            return false;
        }
    }
    /* Nil would say both that there was nothing and that nothing was done. */
    const uint32_t both = REQUEST_IF_VERSION | REQUEST_RETURN_OLD;
    if ((call->request.flags & both) == both) {
        return call_syntax_error(call);
    }
    return call_expiry_finish(call, &expiry);
}

bool prepare_setnx(struct call *call)
{
    take_key_and_value(call);
    call->request.flags = REQUEST_NX;
    call->shape = SHAPE_OK_AS_ONE;
    return true;
}

bool prepare_getset(struct call *call)
{
    take_key_and_value(call);
    call->request.flags = REQUEST_RETURN_OLD;
    return true;
}

bool prepare_mset(struct call *call)
{
    if (call->arg_count % 2 == 0) {
        resp_print_error_format(call->out, "ERR", "wrong number of arguments for 'mset' command");
        return false;
    }
    return prepare_plain(call);
}

bool prepare_msetnx(struct call *call)
{
    if (call->arg_count % 2 == 0) {
        resp_print_error_format(call->out, "ERR", "wrong number of arguments for 'msetnx' command");
        return false;
    }
    call->request.flags = REQUEST_NX;
    call->shape = SHAPE_OK_AS_ONE;
    return call_one_slot(call) && prepare_plain(call);
}

bool prepare_delex(struct call *call)
{
    call->request.args = call->args + 1;
    call->request.arg_count = 1;
    if (call->arg_count == 2) {
        return true;
    }
    const bool differs = bytes_equal_word(call->args[2], "IFNE");
    if (call->arg_count != 4 || (!differs && !bytes_equal_word(call->args[2], "IFEQ"))) {
        return call_syntax_error(call);
    }
    call->args[2] = call->args[3];
    call->request.op = OP_DELETE_IF;
    call->request.arg_count = 2;
    call->request.b = differs ? CONDITION_NOT : 0;
    return true;
}

bool prepare_setrange(struct call *call)
{
    if (!call_integer(call, call->args[2], &call->request.a)) {
        return false;
    }
    if (call->request.a < 0) {
        resp_print_error_format(call->out, "ERR", "offset is out of range");
        return false;
    }
    const uint64_t size = (uint64_t)call->request.a + call->args[3].size;
    if (call->args[3].size > 0 && !call_value_fits(call, size)) {
        return false;
    }
    call->args[2] = call->args[1]; /* The offset was read. */
    call->request.args = call->args + 2;
    call->request.arg_count = 2;
    return true;
}

bool prepare_getrange(struct call *call)
{
    call->request.args = call->args + 1;
    call->request.arg_count = 1;
    return call_integer(call, call->args[2], &call->request.a) &&
           call_integer(call, call->args[3], &call->request.b);
}

static bool prepare_increment(struct call *call, int64_t delta)
{
    call->request.args = call->args + 1;
    call->request.arg_count = 1;
    call->request.a = delta;
    return true;
}

bool prepare_incr(struct call *call)
{
    return prepare_increment(call, 1);
}

bool prepare_decr(struct call *call)
{
    return prepare_increment(call, -1);
}

bool prepare_incrby(struct call *call)
{
    int64_t delta = 0;
    return call_integer(call, call->args[2], &delta) && prepare_increment(call, delta);
}

bool prepare_decrby(struct call *call)
{
    int64_t delta = 0;
    if (!call_integer(call, call->args[2], &delta)) {
        return false;
    }
    if (delta == INT64_MIN) {
        resp_print_error_format(call->out, "ERR", "decrement would overflow");
        return false;
    }
    return prepare_increment(call, -delta);
}
