/* Operations on the sets of raft keyspaces alone; what hashes have as well is in collections.c. */
#include "base/err.h"
#include "base/hash.h"
#include "db/types/encodings.h"
#include "db/types/fields.h"

/* SRANDMEMBER with a negative count: as many looks into the engine. */
#define PICKS_MAX 10000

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

struct pick {
    struct buf *out;
    size_t start;
    uint64_t count;
    uint64_t wanted;
};

static bool pick_member(void *context, struct bytes name, struct bytes value)
{
    (void)value;
    struct pick *pick = context;
    if (pick->count < pick->wanted) {
        reply_bulk(pick->out, name);
        pick->count++;
    }
    return pick->count < pick->wanted && buf_size(pick->out) - pick->start <= REPLY_SIZE_MAX;
}

/* Appends so many members that follow each other from a random one on. */
static int pick_run(struct machine *machine,
                    const struct fields *fields,
                    uint64_t random,
                    uint64_t count,
                    struct buf *reply)
{
    struct pick pick = {.out = reply, .start = buf_size(reply), .wanted = count};
    uint64_t next = 0;
    int err = fields_walk(machine, fields, random % FIELD_HASH_END, pick_member, &pick, &next);
    if (err == Q_OK && pick.count < pick.wanted && next == 0) {
        err = fields_walk(machine, fields, 0, pick_member, &pick, &next);
    }
    const bool is_whole =
        pick.count == pick.wanted || buf_size(reply) - pick.start > REPLY_SIZE_MAX;
    return err == Q_OK && !is_whole ? Q_ECORRUPT : err;
}

static uint64_t mix(uint64_t seed, uint64_t i)
{
    const uint64_t both[] = {seed, i};
    return hash_bytes(bytes_of(both, sizeof both));
}

int set_pick(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    bool usable = false;
    int err = open_set(machine, request, reply, &fields, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    const uint64_t seed = (uint64_t)request->b;
    if (request->a == PICK_ONE) {
        if (fields.count > 0) {
            return pick_run(machine, &fields, mix(seed, 0), 1, reply);
        }
        reply_nil(reply);
        return Q_OK;
    }
    if (request->a >= 0) {
        const uint64_t most = (uint64_t)request->a;
        const uint64_t count = most < fields.count ? most : fields.count;
        reply_array(reply, count);
        return pick_run(machine, &fields, mix(seed, 0), count, reply);
    }
    /* The same one may come again. */
    if (request->a < -PICKS_MAX) {
        reply_error(reply, "ERR", "at most %d members can be had at a time that may repeat",
                    PICKS_MAX);
        return Q_OK;
    }
    const uint64_t count = fields.count > 0 ? (uint64_t)-request->a : 0;
    const size_t start = buf_size(reply);
    reply_array(reply, count);
    for (uint64_t i = 0; i < count && err == Q_OK && buf_size(reply) - start <= REPLY_SIZE_MAX;
         i++) {
        err = pick_run(machine, &fields, mix(seed, i), 1, reply);
    }
    return err;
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
    err = pick_run(machine, &fields, mix(machine->entry_hlc, 0), count, reply);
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
