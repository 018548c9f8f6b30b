/* Operations on the sets of raft keyspaces alone; what hashes have as well is in collections.c. */
#include "base/err.h"
#include "db/types/encodings.h"
#include "db/types/fields.h"

static struct bytes set_dump(struct reader *row)
{
    const struct bytes member = read_sized(row);
    (void)read_sized(row); /* Its value is empty. */
    return member;
}

const struct type type_set = {.tag = VALUE_FIELDS,
                              .leaderless_tag = VALUE_SET,
                              .name = "set",
                              .encoding = "hashtable",
                              .scan_flag = REQUEST_SCAN_SET,
                              .record = RECORD_FIELDS,
                              .size = fields_size,
                              .dump = set_dump,
                              .dump_width = 1,
                              .restore = "SADD"};

static int open_set(struct machine *machine,
                    const struct request *request,
                    struct buf *reply,
                    struct fields *out_fields,
                    bool *out_usable)
{
    return fields_open(machine, request, VALUE_FIELDS, reply, out_fields, out_usable);
}

int set_add(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    bool usable = false;
    int err = open_set(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    const struct fields before = fields;
    const size_t operations = machine->overlay.operation_count;
    for (size_t i = 1; i < request->arg_count && err == Q_OK; i++) {
        bool is_new = false;
        err = fields_put(machine, &fields, request->args[i], (struct bytes){0}, &is_new);
    }
    if (err == Q_ETOOBIG) {
        overlay_rewind(&machine->overlay, operations);
        fields_refuse_row(reply);
        return Q_OK;
    }
    if (err == Q_OK) {
        if (fields.count > before.count) {
            fields_close(machine, &fields, &before);
        }
        reply_integer(reply, (int64_t)(fields.count - before.count));
    }
    return err;
}

int set_has_many(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    bool usable = false;
    int err = open_set(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    reply_array(reply, request->arg_count - 1);
    for (size_t i = 1; i < request->arg_count && err == Q_OK; i++) {
        struct field field;
        err = fields_get(machine, &fields, request->args[i], &field);
        reply_integer(reply, field.exists);
        value_release(machine, &field.row);
    }
    return err;
}

/* ---- members by chance ---- */

int set_pick(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    bool usable = false;
    int err = open_set(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    return fields_pick(machine, &fields, (uint64_t)request->b, request->a, LIST_NAMES, reply);
}

int set_pop(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    bool usable = false;
    int err = open_set(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    const struct fields before = fields;
    const bool is_one = request->a == PICK_ONE;
    const uint64_t most = is_one ? 1 : (uint64_t)request->a;
    const uint64_t count = most < fields.count ? most : fields.count;
    const size_t start = buf_size(reply);
    if (!is_one) {
        reply_array(reply, count);
    }
    const size_t first = buf_size(reply);
    /* All replicas draw the same: by the time of the entry. */
    err = fields_pick_distinct(machine, &fields, machine->entry_hlc, count, reply);
    if (err != Q_OK) {
        return err;
    }
    if (buf_size(reply) - start > WRITE_REPLY_SIZE_MAX) {
        buf_chop_to(reply, start);
        reply_error(reply, "TOOBIG", "the reply would exceed 32 MiB; ask for fewer members");
        return Q_OK;
    }
    const struct bytes picked = buf_bytes(reply);
    struct reader r = reader_of(bytes_of(picked.data + first, picked.size - first));
    struct reply_item member;
    while (err == Q_OK && reply_read(&r, &member)) {
        bool removed = false;
        err = fields_remove(machine, &fields, member.bytes, &removed);
    }
    if (err == Q_OK && fields.count < before.count) {
        fields_close(machine, &fields, &before);
    } else if (is_one) {
        reply_nil(reply);
    }
    return err;
}

/* ---- parsers (encodings.h) ---- */

/* SPOP and SRANDMEMBER. */
bool parse_pick(struct parse *parse)
{
    struct request *request = parse->request;
    request->arg_count = 1;
    request->a = PICK_ONE;
    if (parse->arg_count != 3) {
        return parse->arg_count == 2 || parse_syntax_error(parse->error);
    }
    if (request->op == OP_SPOP) {
        parse->adapt = adapt_to_set;
        return parse_count(parse->args[2], NOT_POSITIVE, &request->a, parse->error);
    }
    return parse_integer(parse->args[2], &request->a, parse->error) &&
           (request->a != PICK_ONE || parse_syntax_error(parse->error));
}
