/* Operations on hashes alone; what sets have as well is in collections.c. */
#include "base/decimal.h"
#include "base/err.h"
#include "db/parse.h"
#include "db/types/fields.h"

const struct type type_hash = {.tag = VALUE_HASH,
                               .leaderless_tag = VALUE_MAP,
                               .name = "hash",
                               .encoding = "hashtable",
                               .scan_flag = REQUEST_SCAN_HASH,
                               .record = RECORD_HASH,
                               .size = fields_size,
                               .dump = read_sized,
                               .dump_width = 2,
                               .restore = "HSET"};

static int open_hash(struct machine *machine,
                     const struct request *request,
                     struct buf *reply,
                     struct fields *out_fields,
                     bool *out_usable)
{
    return fields_open(machine, request, VALUE_HASH, reply, out_fields, out_usable);
}

/* HSETNX: whether the field is there, and was answered. */
static int is_taken(struct machine *machine,
                    const struct request *request,
                    const struct fields *fields,
                    struct buf *reply,
                    bool *out_is_taken)
{
    *out_is_taken = false;
    if ((request->flags & REQUEST_NX) == 0) {
        return Q_OK;
    }
    struct field field;
    const int err = fields_get(machine, fields, request->args[1], &field);
    *out_is_taken = field.exists;
    value_release(machine, &field.row);
    if (*out_is_taken) {
        reply_integer(reply, 0);
    }
    return err;
}

int hash_set(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    bool usable = false;
    int err = open_hash(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    bool taken = false;
    err = is_taken(machine, request, &fields, reply, &taken);
    if (err != Q_OK || taken) {
        return err;
    }
    const struct fields before = fields;
    const size_t operations = machine->overlay.operation_count;
    int64_t added = 0;
    for (size_t i = 1; i + 1 < request->arg_count && err == Q_OK; i += 2) {
        bool is_new = false;
        err = fields_put(machine, &fields, request->args[i], request->args[i + 1], &is_new);
        added += is_new;
    }
    if (err == Q_ETOOBIG) {
        overlay_rewind(&machine->overlay, operations);
        fields_refuse_row(reply);
        return Q_OK;
    }
    if (err == Q_OK) {
        fields_close(machine, &fields, &before);
        reply_integer(reply, added);
    }
    return err;
}

int hash_get_many(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    bool usable = false;
    int err = open_hash(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    reply_array(reply, request->arg_count - 1);
    const size_t start = buf_size(reply);
    for (size_t i = 1; i < request->arg_count && err == Q_OK; i++) {
        struct field field;
        err = fields_get(machine, &fields, request->args[i], &field);
        if (field.exists) {
            reply_bulk(reply, field.value);
        } else {
            reply_nil(reply);
        }
        value_release(machine, &field.row);
        if (buf_size(reply) - start > REPLY_SIZE_MAX) {
            return Q_OK; /* machine_read replaces the reply by an error. */
        }
    }
    return err;
}

int hash_value_size(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    struct field field;
    bool usable = false;
    int err = open_hash(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    err = fields_get(machine, &fields, request->args[1], &field);
    reply_integer(reply, field.exists ? (int64_t)field.value.size : 0);
    value_release(machine, &field.row);
    return err;
}

/* Puts the new text of a number in its place. False in *out_is_done: that was refused. */
static int put_number(struct machine *machine,
                      struct fields *fields,
                      struct bytes name,
                      struct bytes text,
                      struct buf *reply,
                      bool *out_is_done)
{
    const struct fields before = *fields;
    bool is_new = false;
    const int err = fields_put(machine, fields, name, text, &is_new);
    *out_is_done = err == Q_OK;
    if (err == Q_ETOOBIG) {
        fields_refuse_row(reply);
        return Q_OK;
    }
    if (err == Q_OK) {
        fields_close(machine, fields, &before);
    }
    return err;
}

/* The sum as an integer, or why there is none. */
static const char *add_integer(const struct field *field, int64_t delta, int64_t *out_sum)
{
    int64_t number = 0;
    if (field->exists && !bytes_to_int64(field->value, &number)) {
        return "hash value is not an integer";
    }
    return __builtin_add_overflow(number, delta, out_sum) ? "increment or decrement would overflow"
                                                          : NULL;
}

int hash_increment(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    struct field field;
    bool usable = false;
    int err = open_hash(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    const struct bytes name = request->args[1];
    err = fields_get(machine, &fields, name, &field);
    uint8_t text[DECIMAL_TEXT_MAX];
    struct bytes sum = {.data = text};
    int64_t integer = 0;
    const char *refusal = NULL;
    const bool is_decimal = request->op == OP_HINCRBYFLOAT;
    if (is_decimal) {
        const struct bytes number = field.exists ? field.value : bytes_of_text("0");
        refusal =
            decimal_sum(number, request->args[2], "hash value is not a float", text, &sum.size);
    } else {
        refusal = add_integer(&field, request->a, &integer);
        sum.size = bytes_from_int64(integer, text);
    }
    value_release(machine, &field.row);
    if (err != Q_OK || refusal != NULL) {
        if (refusal != NULL) {
            reply_error(reply, "ERR", "%s", refusal);
        }
        return err;
    }
    bool is_done = false;
    err = put_number(machine, &fields, name, sum, reply, &is_done);
    if (is_done && is_decimal) {
        reply_bulk(reply, sum);
    } else if (is_done) {
        reply_integer(reply, integer);
    }
    return err;
}

/* The arguments after the key. */
static bool read_pick(const struct request *request, int64_t *out_count, struct buf *reply)
{
    const bool has_values = request->arg_count > 2;
    if (!parse_integer(request->args[1], out_count, reply)) {
        return false;
    }
    if (*out_count == INT64_MIN) {
        return parse_refuse(reply, "value is out of range, value must between "
                                   "-9223372036854775807 and 9223372036854775807");
    }
    if (request->arg_count > 3 ||
        (has_values && !bytes_equal_word(request->args[2], "WITHVALUES"))) {
        return parse_syntax_error(reply);
    }
    return !has_values || (*out_count >= -(INT64_MAX / 2) && *out_count <= INT64_MAX / 2) ||
           parse_refuse(reply, "value is out of range");
}

int hash_random_field(struct machine *machine, const struct request *request, struct buf *reply)
{
    int64_t count = PICK_ONE;
    if (request->arg_count > 1 && !read_pick(request, &count, reply)) {
        return Q_OK;
    }
    struct fields fields;
    bool usable = false;
    const int err = open_hash(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    const int64_t parts = request->arg_count > 2 ? LIST_NAMES | LIST_VALUES : LIST_NAMES;
    return fields_pick(machine, &fields, (uint64_t)request->b, count, parts, reply);
}
