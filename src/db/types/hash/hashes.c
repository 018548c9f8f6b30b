/* Operations on hashes only; those that sets share are in field_commands.c. */
#include "base/err.h"
#include "db/parse.h"
#include "db/types/fields/fields.h"
#include "db/types/float_sum.h"
#include "db/types/pick.h"

const struct type type_hash = {.tag = VALUE_HASH,
                               .tree_tag = VALUE_HASH_TREE,
                               .leaderless_tag = VALUE_MAP,
                               .name = "hash",
                               .encoding = "hashtable",
                               .scan_flag = REQUEST_SCAN_HASH,
                               .record = RECORD_HASH,
                               .size = fields_size,
                               .dump = read_sized,
                               .dump_entry = fields_dump_entry,
                               .dump_width = 2,
                               .restore = "HSET"};

static bool open_hash(struct fields *fields,
                      struct machine *machine,
                      const struct request *request,
                      struct buf *reply)
{
    return fields_open(fields, machine, request->args[0], &type_hash, reply);
}

int hash_set(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    struct bytes value;
    if (!open_hash(&fields, machine, request, reply)) {
        return fields_close(&fields);
    }
    if ((request->flags & REQUEST_NX) != 0 && fields_get(&fields, request->args[1], &value)) {
        reply_integer(reply, 0);
        return fields_close(&fields);
    }
    int64_t added = 0;
    for (size_t i = 1; i + 1 < request->arg_count; i += 2) {
        added += fields_put(&fields, request->args[i], request->args[i + 1]);
    }
    if (fields_save(&fields, reply)) {
        reply_integer(reply, added);
    }
    return fields_close(&fields);
}

int hash_get_many(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    if (!open_hash(&fields, machine, request, reply)) {
        return fields_close(&fields);
    }
    reply_array(reply, request->arg_count - 1);
    const size_t limit = buf_size(reply) + REPLY_SIZE_MAX; /* A larger reply becomes an error. */
    for (size_t i = 1; i < request->arg_count && buf_size(reply) <= limit; i++) {
        struct bytes value;
        if (fields_get(&fields, request->args[i], &value)) {
            reply_bulk(reply, value);
        } else {
            reply_nil(reply);
        }
    }
    return fields_close(&fields);
}

int hash_value_size(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    struct bytes value;
    if (open_hash(&fields, machine, request, reply)) {
        const bool exists = fields_get(&fields, request->args[1], &value);
        reply_integer(reply, exists ? (int64_t)value.size : 0);
    }
    return fields_close(&fields);
}

/* Adds `delta` to the integer in `text`. Returns NULL, or an error message. */
static const char *add_integer(struct bytes text, int64_t delta, int64_t *out_sum)
{
    int64_t number = 0;
    if (!bytes_to_int64(text, &number)) {
        return "hash value is not an integer";
    }
    return __builtin_add_overflow(number, delta, out_sum) ? "increment or decrement would overflow"
                                                          : NULL;
}

int hash_increment(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    if (!open_hash(&fields, machine, request, reply)) {
        return fields_close(&fields);
    }
    const struct bytes name = request->args[1];
    struct bytes number;
    if (!fields_get(&fields, name, &number)) {
        number = bytes_of_text("0");
    }
    uint8_t text[FLOAT_SUM_TEXT_MAX];
    struct bytes sum = {.data = text};
    int64_t integer = 0;
    const char *refusal = NULL;
    const bool is_decimal = request->op == OP_HINCRBYFLOAT;
    if (is_decimal) {
        refusal = float_sum(machine, number, request->args[2], "hash value is not a float", text,
                            &sum.size);
    } else {
        refusal = add_integer(number, request->a, &integer);
        sum.size = bytes_from_int64(integer, text);
    }
    if (refusal != NULL) {
        reply_error(reply, "ERR", "%s", refusal);
        return fields_close(&fields);
    }
    fields_update(&fields, name, sum);
    if (fields_save(&fields, reply)) {
        reply_write(reply, is_decimal
                               ? (struct reply_item){.kind = REPLY_BULK, .bytes = sum}
                               : (struct reply_item){.kind = REPLY_INTEGER, .integer = integer});
    }
    return fields_close(&fields);
}

int hash_random_field(struct machine *machine, const struct request *request, struct buf *reply)
{
    int64_t count = PICK_ONE;
    if (!pick_read_options(request, "WITHVALUES", &count, reply)) {
        return Q_OK;
    }
    struct fields fields;
    if (open_hash(&fields, machine, request, reply)) {
        pick_reply(&fields, (uint64_t)request->b, count, request->arg_count > 2, reply);
    }
    return fields_close(&fields);
}
