/* Intersection, union and difference of sets.
 *
 * The result is built in memory as a new set, which is then printed or saved. All sets have the
 * same order, so the lookups of one set's members in another read each of its pages at most once.
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "db/parse.h"
#include "db/types/fields/fields.h"
#include "db/types/set/set_order.h"
#include "db/types/work.h"

/* What the memory meter counts for an open set, besides its pages. */
#define OPERAND_COST 768

struct algebra {
    struct work work;
    struct fields result;
    const struct bytes *keys; /* The keys of the operands. */
    size_t key_count;
    struct fields *operands; /* For an intersection: all operands, open. */
    struct fields *smallest;
    uint64_t found;
    uint64_t found_max; /* SINTERCARD stops at this count, and keeps no result; else 0. */
    int err;
};

static bool open_operand(struct algebra *algebra, size_t i, struct fields *set, struct buf *reply)
{
    *set = (struct fields){0};
    return work_read(&algebra->work, WORK_OPEN, 0) &&
           fields_open(set, algebra->work.machine, algebra->keys[i], &type_set, reply);
}

static void close_set(struct algebra *algebra, struct fields *set)
{
    const int err = fields_close(set);
    algebra->err = algebra->err == Q_OK ? err : algebra->err;
}

static bool is_member(struct algebra *algebra, struct fields *set, struct bytes member)
{
    struct bytes value;
    return work_read(&algebra->work, set->has_rows ? WORK_ROW : WORK_LOOKUP, member.size) &&
           fields_get(set, member, &value);
}

static bool add_member(void *context, struct bytes member, struct bytes value)
{
    struct algebra *algebra = context;
    (void)fields_put(&algebra->result, member, value);
    collection_spill(&algebra->result.collection);
    return work_write(&algebra->work, member.size);
}

static bool remove_member(void *context, struct bytes member, struct bytes value)
{
    struct algebra *algebra = context;
    (void)value;
    (void)fields_remove(&algebra->result, member);
    collection_spill(&algebra->result.collection);
    return work_read(&algebra->work, WORK_LOOKUP, member.size);
}

static bool add_if_common(void *context, struct bytes member, struct bytes value)
{
    struct algebra *algebra = context;
    for (size_t i = 0; i < algebra->key_count; i++) {
        struct fields *set = &algebra->operands[i];
        if (set != algebra->smallest && !is_member(algebra, set, member)) {
            return !work_is_spent(&algebra->work);
        }
    }
    if (algebra->found_max == 0) {
        return add_member(algebra, member, value);
    }
    algebra->found += algebra->found < algebra->found_max ? 1 : 0;
    return algebra->found < algebra->found_max && work_read(&algebra->work, WORK_READ, member.size);
}

/* Returns false if an operand could not be opened. */
static bool intersect_sets(struct algebra *algebra, struct buf *reply)
{
    const size_t room = work_steps_max(algebra->work.machine) / WORK_OPEN + 1;
    const size_t count = algebra->key_count < room ? algebra->key_count : room;
    if (!meter_take(algebra->work.machine, count * OPERAND_COST)) {
        return false;
    }
    algebra->operands = heap_alloc_raw(count * sizeof *algebra->operands);
    algebra->smallest = algebra->operands;
    size_t opened = 0;
    bool is_good = true;
    for (; opened < count && is_good; opened++) {
        struct fields *set = &algebra->operands[opened];
        is_good = open_operand(algebra, opened, set, reply) &&
                  work_read(&algebra->work, 0, set->collection.row.contents.size);
        if (is_good && fields_count(set) < fields_count(algebra->smallest)) {
            algebra->smallest = set;
        }
    }
    if (is_good) {
        fields_walk_all(algebra->smallest, add_if_common, algebra);
    }
    for (size_t i = 0; i < opened; i++) {
        close_set(algebra, &algebra->operands[i]);
    }
    heap_free(algebra->operands);
    return is_good;
}

/* Removes `set` from the result, iterating over the smaller of the two. */
static void subtract_set(struct algebra *algebra, struct fields *set)
{
    if (fields_count(set) <= fields_count(&algebra->result)) {
        (void)fields_walk(set, 0, remove_member, algebra);
        return;
    }
    struct tree_entry member;
    uint64_t rank = 0;
    while (!work_is_spent(&algebra->work) && fields_at(&algebra->result, rank, &member)) {
        const bool is_gone =
            is_member(algebra, set, member.key) && fields_remove(&algebra->result, member.key);
        rank += is_gone ? 0 : 1;
        collection_spill(&algebra->result.collection);
    }
}

/* Adds the first operand, and adds or subtracts the others. Returns false if one could not be
 * opened. */
static bool combine_sets(struct algebra *algebra, bool subtracts, struct buf *reply)
{
    bool is_good = true;
    for (size_t i = 0; i < algebra->key_count && is_good; i++) {
        struct fields set;
        is_good = open_operand(algebra, i, &set, reply);
        if (is_good && subtracts && i > 0) {
            subtract_set(algebra, &set);
        } else if (is_good && work_expect(&algebra->work, fields_count(&set), WORK_WRITE)) {
            fields_walk_all(&set, add_member, algebra);
        }
        close_set(algebra, &set);
    }
    return is_good;
}

/* Returns false if there is no result: an error was replied, or is in algebra->err. */
static bool compute_result(struct algebra *algebra, enum op op, struct buf *reply)
{
    const bool intersects = op == command_rows[CMD_SINTER].op ||
                            op == command_rows[CMD_SINTERSTORE].op ||
                            op == command_rows[CMD_SINTERCARD].op;
    const bool is_good = intersects ? intersect_sets(algebra, reply)
                                    : combine_sets(algebra,
                                                   op == command_rows[CMD_SDIFF].op ||
                                                       op == command_rows[CMD_SDIFFSTORE].op,
                                                   reply);
    if (work_is_spent(&algebra->work)) {
        work_refuse(&algebra->work, reply);
        return false;
    }
    return is_good && algebra->err == Q_OK;
}

struct members {
    struct buf *reply;
    size_t size_max; /* A larger reply becomes an error. */
};

static bool reply_member(void *context, struct bytes member, struct bytes value)
{
    const struct members *members = context;
    (void)value;
    reply_bulk(members->reply, member);
    return buf_size(members->reply) <= members->size_max;
}

static void reply_members(struct fields *set, struct buf *reply)
{
    struct members members = {reply, buf_size(reply) + REPLY_SIZE_MAX};
    reply_set(reply, fields_count(set));
    if (!set_walk_integers(set, reply_member, &members)) {
        fields_walk_all(set, reply_member, &members);
    }
}

int set_combine(struct machine *machine, const struct request *request, struct buf *reply)
{
    const bool stores = op_writes(request->op);
    struct algebra algebra = {.work = {.machine = machine},
                              .keys = request->args + (stores ? 1 : 0),
                              .key_count = request->arg_count - (stores ? 1 : 0)};
    fields_open_new(&algebra.result, machine, request->args[0], &type_set);
    const bool has_result = compute_result(&algebra, request->op, reply);
    if (has_result && stores) {
        reply_integer(reply, (int64_t)fields_count(&algebra.result));
        (void)fields_save(&algebra.result, reply); /* Saving a tree is never refused. */
    } else if (has_result) {
        reply_members(&algebra.result, reply);
    }
    close_set(&algebra, &algebra.result);
    return algebra.err;
}

static bool read_count_arguments(const struct request *request,
                                 struct algebra *algebra,
                                 struct buf *reply)
{
    int64_t number = 0;
    if (!bytes_to_int64(request->args[0], &number) || number < 1) {
        return parse_refuse(reply, "numkeys should be greater than 0");
    }
    if ((uint64_t)number >= request->arg_count) {
        return parse_refuse(reply, "Number of keys can't be greater than number of args");
    }
    algebra->key_count = (size_t)number;
    for (size_t i = 1 + algebra->key_count; i < request->arg_count; i += 2) {
        if (i + 1 == request->arg_count || !bytes_equal_word(request->args[i], "LIMIT")) {
            return parse_syntax_error(reply);
        }
        if (!parse_count(request->args[i + 1], "LIMIT can't be negative", &number, reply)) {
            return false;
        }
        algebra->found_max = number > 0 ? (uint64_t)number : UINT64_MAX;
    }
    return true;
}

int set_count_common(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct algebra algebra = {
        .work = {.machine = machine}, .keys = request->args + 1, .found_max = UINT64_MAX};
    if (read_count_arguments(request, &algebra, reply) &&
        compute_result(&algebra, request->op, reply)) {
        reply_integer(reply, (int64_t)algebra.found);
    }
    return algebra.err;
}
