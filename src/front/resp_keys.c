/* Commands on keys of any type, and what the families share. */
#include "db/request_id.h"
#include "front/resp_handlers.h"

/* COUNT is a hint; a larger one would make one loop turn, and one reply, too long. */
#define SCAN_COUNT_DEFAULT 10
#define SCAN_COUNT_MAX     10000

#define MEMORY_SAMPLES_DEFAULT 5 /* As Redis. */

bool call_integer(struct call *call, struct bytes text, int64_t *out_value)
{
    if (!bytes_to_int64(text, out_value)) {
        resp_print_error_format(call->out, "ERR", "value is not an integer or out of range");
        return false;
    }
    return true;
}

bool call_syntax_error(struct call *call)
{
    resp_print_error_format(call->out, "ERR", "syntax error");
    return false;
}

bool prepare_plain(struct call *call)
{
    call->request.args = call->args + 1;
    call->request.arg_count = call->arg_count - 1;
    return true;
}

bool prepare_q_outcome(struct call *call)
{
    if (!request_id_is_sound(call->args[2])) {
        resp_print_error_format(
            call->out, "ERR",
            "the id must be the REQID of a write: <unix ms>-<1 to 40 of A-Z a-z "
            "0-9 _ ->");
        return false;
    }
    call->request.request_id = call->args[2];
    call->request.args = call->args + 1;
    call->request.arg_count = 1;
    return true;
}

static bool scan_type(struct call *call, struct bytes type)
{
    static const struct {
        const char *name;
        uint32_t flag;
    } types[] = {{"STRING", REQUEST_SCAN_STRING},
                 {"LIST", REQUEST_SCAN_LIST},
                 {"HASH", REQUEST_SCAN_HASH},
                 {"SET", REQUEST_SCAN_SET}};
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (bytes_equal_word(type, types[i].name)) {
            call->request.flags = types[i].flag;
            return true;
        }
    }
    resp_print_error_format(call->out, "ERR",
                            "unknown type; possible are: string, list, hash, set");
    return false;
}

static bool scan_count(struct call *call, struct bytes text)
{
    int64_t count = 0;
    if (!call_integer(call, text, &count)) {
        return false;
    }
    if (count < 1) {
        return call_syntax_error(call);
    }
    call->request.b = count < SCAN_COUNT_MAX ? count : SCAN_COUNT_MAX;
    return true;
}

bool call_scan(struct call *call, struct bytes *words, size_t count)
{
    if (!bytes_to_int64(words[0], &call->request.a) || call->request.a < 0) {
        resp_print_error_format(call->out, "ERR", "invalid cursor");
        return false;
    }
    call->request.b = SCAN_COUNT_DEFAULT;
    call->shape = SHAPE_SCAN;
    for (size_t i = 1; i < count; i += 2) {
        if (i + 1 == count) {
            return call_syntax_error(call);
        }
        const struct bytes value = words[i + 1];
        bool taken = true;
        if (bytes_equal_word(words[i], "MATCH")) {
            words[0] = value; /* The cursor was read. */
            call->request.arg_count = 1;
        } else if (bytes_equal_word(words[i], "COUNT")) {
            taken = scan_count(call, value);
        } else if (bytes_equal_word(words[i], "TYPE")) {
            taken = scan_type(call, value);
        } else {
            taken = call_syntax_error(call);
        }
        if (!taken) {
            return false;
        }
    }
    return true;
}

bool prepare_scan(struct call *call)
{
    call->request.args = call->args + 1;
    return call_scan(call, call->args + 1, call->arg_count - 1);
}

bool prepare_rename(struct call *call)
{
    return call_one_slot(call) && prepare_plain(call);
}

bool prepare_renamenx(struct call *call)
{
    call->request.flags = REQUEST_NX;
    call->shape = SHAPE_OK_AS_ONE;
    return prepare_rename(call);
}

/* ---- what values take, and how they are kept ---- */

static void take_key_of_sub(struct call *call)
{
    call->request.args = call->args + 2;
    call->request.arg_count = 1;
}

bool prepare_memory_usage(struct call *call)
{
    take_key_of_sub(call);
    call->request.a = MEMORY_SAMPLES_DEFAULT;
    if (call->arg_count == 3) {
        return true;
    }
    if (call->arg_count != 5 || !bytes_equal_word(call->args[3], "SAMPLES")) {
        return call_syntax_error(call);
    }
    return call_integer(call, call->args[4], &call->request.a) &&
           (call->request.a >= 0 || call_syntax_error(call));
}

bool prepare_object_encoding(struct call *call)
{
    take_key_of_sub(call);
    call->shape = SHAPE_ENCODING;
    return true;
}

bool prepare_object_refcount(struct call *call)
{
    take_key_of_sub(call);
    call->shape = SHAPE_ZERO_AS_NIL;
    return true;
}
