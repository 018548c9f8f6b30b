/* Operations on the sets of Raft keyspaces only; those that hashes share are in
 * field_commands.c. */
#include "base/err.h"
#include "db/machine/notify.h"
#include "db/types/encodings.h"
#include "db/types/fields/fields.h"
#include "db/types/pick.h"

static struct bytes set_dump(struct reader *row)
{
    const struct bytes member = read_sized(row);
    (void)read_sized(row); /* Skips the empty value. */
    return member;
}

const struct type type_set = {.tag = VALUE_FIELDS,
                              .tree_tag = VALUE_SET_TREE,
                              .leaderless_tag = VALUE_SET,
                              .name = "set",
                              .encoding = "hashtable",
                              .scan_flag = REQUEST_SCAN_SET,
                              .record = RECORD_FIELDS,
                              .size = fields_size,
                              .dump = set_dump,
                              .dump_entry = fields_dump_entry,
                              .dump_width = 1,
                              .restore = "SADD"};

int set_add(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields set;
    if (!fields_open(&set, machine, request->args[0], &type_set, reply)) {
        return fields_close(&set);
    }
    int64_t added = 0;
    for (size_t i = 1; i < request->arg_count; i++) {
        added += fields_put(&set, request->args[i], (struct bytes){0});
    }
    if (added == 0 || fields_save(&set, reply)) {
        reply_integer(reply, added);
    }
    return fields_close(&set);
}

int set_has_many(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields set;
    if (!fields_open(&set, machine, request->args[0], &type_set, reply)) {
        return fields_close(&set);
    }
    reply_array(reply, request->arg_count - 1);
    for (size_t i = 1; i < request->arg_count; i++) {
        struct bytes value;
        reply_integer(reply, fields_get(&set, request->args[i], &value));
    }
    return fields_close(&set);
}

/* The target comes first, because only an addition can be refused. */
static void move_member(struct fields *source,
                        struct fields *target,
                        struct bytes member,
                        struct buf *reply)
{
    const bool is_new = fields_put(target, member, (struct bytes){0});
    if (is_new && !fields_save(target, reply)) {
        return;
    }
    (void)fields_remove(source, member);
    if (!fields_save(source, reply)) {
        return;
    }
    notify_event(source->machine, "srem", source->key);
    if (is_new) {
        notify_event(source->machine, "sadd", target->key);
    }
    reply_integer(reply, 1);
}

int set_move(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields source;
    struct fields target = {0};
    if (!fields_open(&source, machine, request->args[0], &type_set, reply)) {
        return fields_close(&source);
    }
    if (fields_count(&source) == 0) {
        reply_integer(reply, 0);
    } else if (fields_open(&target, machine, request->args[1], &type_set, reply)) {
        struct bytes value;
        const bool is_member = fields_get(&source, request->args[2], &value);
        if (is_member && !bytes_equal(source.key, target.key)) {
            move_member(&source, &target, request->args[2], reply);
        } else {
            reply_integer(reply, is_member);
        }
    }
    const int target_err = fields_close(&target);
    const int err = fields_close(&source);
    return err != Q_OK ? err : target_err;
}

/* ---- random members ---- */

int set_pick(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields set;
    if (fields_open(&set, machine, request->args[0], &type_set, reply)) {
        pick_reply(&set, (uint64_t)request->b, request->a, false, reply);
    }
    return fields_close(&set);
}

int set_pop(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields set;
    if (!fields_open(&set, machine, request->args[0], &type_set, reply)) {
        return fields_close(&set);
    }
    /* Release 0.1.0 seeds by the entry's timestamp alone, and its entries have no seed in `b`. */
    const uint64_t seed = machine->entry_hlc + (set.has_rows ? 0 : (uint64_t)request->b);
    const size_t start = buf_size(reply);
    pick_reply(&set, seed, request->a, false, reply);
    const struct bytes all = buf_bytes(reply);
    const struct bytes picked = bytes_of(all.data + start, all.size - start);
    if (picked.size > WRITE_REPLY_SIZE_MAX || reply_is_error(picked, "TOOBIG")) {
        buf_chop_to(reply, start);
        reply_error(reply, "TOOBIG", "the reply would exceed 32 MiB; ask for fewer members");
        return fields_close(&set);
    }
    struct reader r = reader_of(picked);
    struct reply_item item;
    bool has_removed = false;
    while (reply_read(&r, &item)) {
        has_removed = (item.kind == REPLY_BULK && fields_remove(&set, item.bytes)) || has_removed;
    }
    if (has_removed) {
        (void)fields_save(&set, reply); /* A removal is never refused. */
    }
    return fields_close(&set);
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
    return pick_read_count(parse->args[2], &request->a, parse->error);
}
