#include "compat/ring/wire/thrift.h"

#include "base/check.h"
#include "base/err.h"

#define VERSION    0x8001
#define FIXED_ARGS 128 /* Room for the headers of the message, structs and fields. */

enum message_type { MESSAGE_CALL = 1, MESSAGE_REPLY = 2, MESSAGE_EXCEPTION = 3 };

enum value_type {
    TYPE_STOP = 0,
    TYPE_BOOL = 2,
    TYPE_BYTE = 3,
    TYPE_DOUBLE = 4,
    TYPE_I16 = 6,
    TYPE_I32 = 8,
    TYPE_I64 = 10,
    TYPE_STRING = 11,
    TYPE_STRUCT = 12,
    TYPE_MAP = 13,
    TYPE_SET = 14,
    TYPE_LIST = 15
};

/* Indexed by enum thrift_method. */
static const char *const METHODS[] = {
    "",      "clientGet",   "clientPut", "serverGet", "serverPut", "serverDelete", "resendHints",
    "hello", "getServerID", "getInfo",
};
#define METHOD_COUNT (sizeof METHODS / sizeof METHODS[0])

/* --- Reading ---------------------------------------------------------------------------------- */

struct input {
    struct reader r;   /* Fails if bytes are missing, which may still arrive. */
    bool is_malformed; /* No more bytes can mend it. */
    size_t values;     /* Remaining budget of fields and skipped values. */
};

static struct input input_of(struct bytes in)
{
    return (struct input){.r = reader_of(in), .values = THRIFT_VALUES_MAX};
}

/* Marks the input as malformed, unless it has already run out: reads past the end return zeros,
 * which prove nothing. */
static void refuse_input(struct input *in)
{
    in->is_malformed = in->is_malformed || !in->r.failed;
    in->r.failed = true;
}

static uint64_t read_big(struct input *in, size_t width)
{
    const struct bytes bytes = read_bytes(&in->r, width);
    uint64_t value = 0;
    for (size_t i = 0; i < bytes.size; i++) {
        value = value << 8 | bytes.data[i];
    }
    return value;
}

static int32_t read_i32(struct input *in)
{
    return (int32_t)(uint32_t)read_big(in, 4);
}

static struct bytes read_string(struct input *in, size_t size_max)
{
    const int32_t size = read_i32(in);
    if (size < 0 || (size_t)size > size_max) {
        refuse_input(in);
        return bytes_of(NULL, 0);
    }
    return read_bytes(&in->r, (size_t)size);
}

/* TYPE_STOP at the end of the struct, and when nothing more can be read. */
static uint8_t read_field(struct input *in, uint16_t *out_id)
{
    const uint8_t type = read_u8(&in->r);
    *out_id = 0;
    if (type == TYPE_STOP) {
        return TYPE_STOP;
    }
    *out_id = (uint16_t)read_big(in, 2);
    if (in->values == 0) {
        refuse_input(in); /* Known fields count too, since they may be repeated. */
    } else {
        in->values--;
    }
    return in->r.failed ? TYPE_STOP : type;
}

/* Returns the size of a value of that type, or 0 if the size varies. */
static size_t fixed_size(uint8_t type)
{
    switch (type) {
    case TYPE_BOOL:
    case TYPE_BYTE: return 1;
    case TYPE_I16: return 2;
    case TYPE_I32: return 4;
    case TYPE_I64:
    case TYPE_DOUBLE: return 8;
    default: return 0;
    }
}

/* A struct or container that is being stepped over. */
struct open {
    uint8_t type;
    /* Element types. For a map: value type, key type. For a list or set both are equal. */
    uint8_t items[2];
    uint64_t left; /* Items left to skip; a map's keys and values both count. */
};

static void open_container(struct input *in, uint8_t type, struct open *stack, size_t *depth)
{
    struct open open = {.type = type};
    if (type != TYPE_STRUCT) {
        open.items[0] = read_u8(&in->r);
        open.items[1] = open.items[0];
    }
    if (type == TYPE_MAP) {
        open.items[1] = open.items[0];
        open.items[0] = read_u8(&in->r);
    }
    if (type != TYPE_STRUCT) {
        const int32_t count = read_i32(in);
        const size_t size = fixed_size(open.items[0]);
        if (count < 0) {
            refuse_input(in);
        } else if (type != TYPE_MAP && size > 0) {
            (void)read_bytes(&in->r, size * (size_t)count);
        } else {
            open.left = (uint64_t)count * (type == TYPE_MAP ? 2 : 1);
        }
    }
    if (*depth == THRIFT_NESTING_MAX) {
        refuse_input(in);
        return;
    }
    stack[(*depth)++] = open;
}

static void open_value(struct input *in, uint8_t type, struct open *stack, size_t *depth)
{
    if (in->values == 0) {
        refuse_input(in);
        return;
    }
    in->values--;
    if (fixed_size(type) > 0) {
        (void)read_bytes(&in->r, fixed_size(type));
    } else if (type == TYPE_STRING) {
        (void)read_string(in, VALUE_SIZE_MAX);
    } else if (type >= TYPE_STRUCT && type <= TYPE_LIST) {
        open_container(in, type, stack, depth);
    } else {
        refuse_input(in);
    }
}

static void skip_value(struct input *in, uint8_t type)
{
    struct open stack[THRIFT_NESTING_MAX];
    size_t depth = 0;
    open_value(in, type, stack, &depth);
    while (depth > 0 && !in->r.failed) {
        struct open *top = &stack[depth - 1];
        uint16_t id = 0;
        if (top->type != TYPE_STRUCT && top->left > 0) {
            /* A map has an even number left when a key is next. */
            const uint8_t item = top->items[top->left % 2 == 0];
            top->left--;
            open_value(in, item, stack, &depth);
            continue;
        }
        const uint8_t field = top->type == TYPE_STRUCT ? read_field(in, &id) : TYPE_STOP;
        if (field == TYPE_STOP) {
            depth--;
        } else {
            open_value(in, field, stack, &depth);
        }
    }
}

static void read_kv(struct input *in, struct thrift_kv *out_kv)
{
    uint16_t id = 0;
    for (uint8_t type = read_field(in, &id); type != TYPE_STOP; type = read_field(in, &id)) {
        if (id == 1 && type == TYPE_I32) {
            out_kv->key = read_i32(in);
            out_kv->has_key = true;
        } else if (id == 2 && type == TYPE_STRING) {
            out_kv->value = read_string(in, VALUE_SIZE_MAX);
            out_kv->has_value = true;
        } else if (id == 3 && type == TYPE_I64) {
            out_kv->time = (int64_t)read_big(in, 8);
            out_kv->has_time = true;
        } else {
            skip_value(in, type);
        }
    }
}

/* ClientRequest, and ServerResponse: a text and a KV. */
static void read_text_and_kv(struct input *in, struct bytes *out_text, struct thrift_kv *out_kv)
{
    uint16_t id = 0;
    for (uint8_t type = read_field(in, &id); type != TYPE_STOP; type = read_field(in, &id)) {
        if (id == 1 && type == TYPE_STRING) {
            *out_text = read_string(in, VALUE_SIZE_MAX);
        } else if (id == 2 && type == TYPE_STRUCT) {
            read_kv(in, out_kv);
        } else {
            skip_value(in, type);
        }
    }
}

static void read_arguments(struct input *in, struct thrift_call *call)
{
    const enum thrift_method method = call->method;
    const bool has_request = method == THRIFT_CLIENT_GET || method == THRIFT_CLIENT_PUT;
    const bool has_kv = method == THRIFT_SERVER_GET || method == THRIFT_SERVER_PUT ||
                        method == THRIFT_SERVER_DELETE;
    uint16_t id = 0;
    for (uint8_t type = read_field(in, &id); type != TYPE_STOP; type = read_field(in, &id)) {
        if (id == 1 && type == TYPE_STRUCT && has_request) {
            read_text_and_kv(in, &call->level, &call->kv);
        } else if (id == 1 && type == TYPE_STRUCT && has_kv) {
            read_kv(in, &call->kv);
        } else if (id == 1 && type == TYPE_I32 && method == THRIFT_RESEND_HINTS) {
            call->server = read_i32(in);
        } else {
            skip_value(in, type);
        }
    }
}

/* Returns the type of the message. */
static uint8_t read_head(struct input *in, struct bytes *out_name, int32_t *out_sequence)
{
    const uint64_t version = read_big(in, 2);
    (void)read_u8(&in->r);
    const uint8_t type = read_u8(&in->r);
    if (version != VERSION) {
        refuse_input(in);
    }
    *out_name = read_string(in, THRIFT_NAME_MAX);
    *out_sequence = read_i32(in);
    return type;
}

/* Turns the parser's state into Q_OK, Q_EAGAIN or Q_EPROTO. */
static int finish_parse(const struct input *in, struct bytes all, size_t *out_consumed)
{
    if (in->is_malformed || (in->r.failed && all.size >= THRIFT_MESSAGE_MAX)) {
        return Q_EPROTO;
    }
    if (in->r.failed) {
        return Q_EAGAIN;
    }
    *out_consumed = all.size - reader_left(&in->r);
    return Q_OK;
}

int thrift_read_call(struct bytes in, struct thrift_call *out_call, size_t *out_consumed)
{
    struct input input = input_of(in);
    struct thrift_call call = {0};
    if (read_head(&input, &call.name, &call.sequence) != MESSAGE_CALL) {
        refuse_input(&input);
    }
    for (size_t i = 1; i < METHOD_COUNT; i++) {
        if (bytes_equal(call.name, bytes_of_text(METHODS[i]))) {
            call.method = (enum thrift_method)i;
        }
    }
    read_arguments(&input, &call);
    const int result = finish_parse(&input, in, out_consumed);
    if (result == Q_OK) {
        *out_call = call;
    }
    return result;
}

/* Reads an exception. Field 1 is the message; field 2 is the type of a TApplicationException. */
static void read_exception(struct input *in, struct thrift_reply *reply)
{
    uint16_t id = 0;
    for (uint8_t type = read_field(in, &id); type != TYPE_STOP; type = read_field(in, &id)) {
        if (id == 1 && type == TYPE_STRING) {
            reply->text = read_string(in, VALUE_SIZE_MAX);
        } else if (id == 2 && type == TYPE_I32) {
            reply->number = read_i32(in);
        } else {
            skip_value(in, type);
        }
    }
}

static void read_result(struct input *in, enum thrift_method method, struct thrift_reply *reply)
{
    const bool has_response = method >= THRIFT_CLIENT_GET && method <= THRIFT_SERVER_PUT;
    const bool has_text = method == THRIFT_HELLO || method == THRIFT_GET_INFO;
    uint16_t id = 0;
    for (uint8_t type = read_field(in, &id); type != TYPE_STOP; type = read_field(in, &id)) {
        if (id == 0 && type == TYPE_STRUCT && has_response) {
            reply->kind = THRIFT_RESPONSE;
            read_text_and_kv(in, &reply->text, &reply->kv);
            reply->has_kv = reply->kv.has_key;
        } else if (id == 0 && type == TYPE_STRING && has_text) {
            reply->kind = THRIFT_TEXT;
            reply->text = read_string(in, THRIFT_MESSAGE_MAX);
        } else if (id == 0 && type == TYPE_I32 && method == THRIFT_GET_SERVER_ID) {
            reply->kind = THRIFT_NUMBER;
            reply->number = read_i32(in);
        } else if (id == 1 && type == TYPE_STRUCT) {
            reply->kind = THRIFT_EXCEPTION;
            read_exception(in, reply);
        } else {
            skip_value(in, type);
        }
    }
}

int thrift_read_reply(struct bytes in,
                      enum thrift_method method,
                      struct thrift_reply *out_reply,
                      size_t *out_consumed)
{
    struct input input = input_of(in);
    struct thrift_reply reply = {.kind = THRIFT_NOTHING};
    struct bytes name;
    int32_t sequence = 0;
    const uint8_t type = read_head(&input, &name, &sequence);
    if (type == MESSAGE_REPLY) {
        read_result(&input, method, &reply);
    } else if (type == MESSAGE_EXCEPTION) {
        reply.kind = THRIFT_REFUSAL;
        read_exception(&input, &reply);
    } else {
        refuse_input(&input);
    }
    const int result = finish_parse(&input, in, out_consumed);
    if (result == Q_OK) {
        *out_reply = reply;
    }
    return result;
}

/* --- Writing ---------------------------------------------------------------------------------- */

size_t thrift_size_max(const struct thrift_kv *kv, struct bytes text)
{
    return FIXED_ARGS + THRIFT_NAME_MAX + kv->value.size + text.size;
}

static void write_big(struct writer *w, uint64_t value, size_t width)
{
    for (size_t i = width; i > 0; i--) {
        write_u8(w, (uint8_t)(value >> (8 * (i - 1))));
    }
}

static void write_string(struct writer *w, struct bytes text)
{
    write_big(w, text.size, 4);
    write_bytes(w, text);
}

static void write_field(struct writer *w, uint8_t type, uint16_t id)
{
    write_u8(w, type);
    write_big(w, id, 2);
}

static void write_stop(struct writer *w)
{
    write_u8(w, TYPE_STOP);
}

static void write_text_field(struct writer *w, uint16_t id, struct bytes text)
{
    write_field(w, TYPE_STRING, id);
    write_string(w, text);
}

static void write_head(struct writer *w, uint8_t type, struct bytes name, int32_t sequence)
{
    write_big(w, VERSION, 2);
    write_u8(w, 0);
    write_u8(w, type);
    write_string(w, name);
    write_big(w, (uint32_t)sequence, 4);
}

static void write_kv(struct writer *w, const struct thrift_kv *kv)
{
    if (kv->has_key) {
        write_field(w, TYPE_I32, 1);
        write_big(w, (uint32_t)kv->key, 4);
    }
    if (kv->has_value) {
        write_text_field(w, 2, kv->value);
    }
    if (kv->has_time) {
        write_field(w, TYPE_I64, 3);
        write_big(w, (uint64_t)kv->time, 8);
    }
    write_stop(w);
}

void thrift_write_call(struct writer *w, const struct thrift_call *call)
{
    const enum thrift_method method = call->method;
    Q_CHECK(method != THRIFT_UNKNOWN_METHOD);
    write_head(w, MESSAGE_CALL, bytes_of_text(METHODS[method]), call->sequence);
    if (method == THRIFT_CLIENT_GET || method == THRIFT_CLIENT_PUT) {
        write_field(w, TYPE_STRUCT, 1);
        write_text_field(w, 1, call->level);
        write_field(w, TYPE_STRUCT, 2);
        write_kv(w, &call->kv);
        write_stop(w);
    } else if (method <= THRIFT_SERVER_DELETE) {
        write_field(w, TYPE_STRUCT, 1);
        write_kv(w, &call->kv);
    } else if (method == THRIFT_RESEND_HINTS) {
        write_field(w, TYPE_I32, 1);
        write_big(w, (uint32_t)call->server, 4);
    }
    write_stop(w);
}

static void write_response(struct writer *w, const struct thrift_reply *reply)
{
    write_field(w, TYPE_STRUCT, 0);
    write_text_field(w, 1, reply->text);
    if (reply->has_kv) {
        write_field(w, TYPE_STRUCT, 2);
        write_kv(w, &reply->kv);
    }
    write_stop(w);
}

void thrift_write_reply(struct writer *w,
                        const struct thrift_call *call,
                        const struct thrift_reply *reply)
{
    const bool is_refusal = reply->kind == THRIFT_REFUSAL;
    write_head(w, is_refusal ? MESSAGE_EXCEPTION : MESSAGE_REPLY, call->name, call->sequence);
    switch (reply->kind) {
    case THRIFT_NOTHING: break;
    case THRIFT_RESPONSE: write_response(w, reply); break;
    case THRIFT_TEXT: write_text_field(w, 0, reply->text); break;
    case THRIFT_NUMBER:
        write_field(w, TYPE_I32, 0);
        write_big(w, (uint32_t)reply->number, 4);
        break;
    case THRIFT_EXCEPTION:
        write_field(w, TYPE_STRUCT, 1);
        write_text_field(w, 1, reply->text);
        write_stop(w);
        break;
    case THRIFT_REFUSAL:
        write_text_field(w, 1, reply->text);
        write_field(w, TYPE_I32, 2);
        write_big(w, (uint32_t)reply->number, 4);
        break;
    }
    write_stop(w);
}
