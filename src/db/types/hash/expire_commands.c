/* The commands on hashes that take FIELDS: HEXPIRE and its family, HGETEX, HSETEX and HGETDEL. */
#include "base/err.h"
#include "db/machine/notify.h"
#include "db/types/fields/fields.h"
#include "db/types/key/expire.h"

/* The replies for one field. */
#define NO_FIELD  (-2)
#define NO_TIME   (-1)
#define UNCHANGED 0
#define CHANGED   1
#define REMOVED   2

#define WRONG_COUNT "numfields should be greater than 0 and match the provided number of fields"

struct edit {
    struct fields hash;
    const struct request *request;
    struct request times; /* Only `flags` and `a` are used, as db/types/key/expire.h describes. */
    size_t first;         /* The index of the first field among the arguments. */
    const char *event;    /* Notification event for the changes so far; NULL = no change. */
};

/* ---- arguments ---- */

static bool is_at_fields(const struct request *request, size_t at)
{
    return at + 1 >= request->arg_count || bytes_equal_word(request->args[at], "FIELDS");
}

/* Parses FIELDS at `at`, a count, and `width` arguments for each field. */
static bool parse_fields(struct edit *edit, size_t at, size_t width, struct buf *error)
{
    const struct request *request = edit->request;
    int64_t count = 0;
    if (at + 1 >= request->arg_count || !bytes_equal_word(request->args[at], "FIELDS")) {
        return parse_refuse(error, WRONG_COUNT);
    }
    if (!parse_integer(request->args[at + 1], &count, error)) {
        return false;
    }
    edit->first = at + 2;
    const size_t left = request->arg_count - edit->first;
    if (left > 0 && left % width == 0 && (uint64_t)count == left / width) {
        return true;
    }
    return op_writes(request->op) ? parse_refuse(error, WRONG_COUNT) : parse_syntax_error(error);
}

static struct time_rule rule_of(const struct request *request, int64_t unit_ms)
{
    return (struct time_rule){.command = op_infos[request->op].event, .unit_ms = unit_ms};
}

/* ---- changes ---- */

/* Opens the hash as a tree, because only that layout can hold expiry times. Returns false after a
 * reply or an error. */
static bool open_for_times(struct edit *edit, struct machine *machine, struct buf *reply)
{
    return fields_open_as_tree(&edit->hash, machine, edit->request->args[0], reply);
}

/* Gives an existing field the command's expiry time, or removes the field if that time has
 * passed. */
static int64_t apply_time(struct edit *edit, struct bytes name)
{
    struct machine *machine = edit->hash.machine;
    const int64_t time = expiry_of_request(machine, &edit->times);
    if (expiry_has_passed(machine, time)) {
        (void)fields_remove(&edit->hash, name);
        edit->event = "hexpired";
        return REMOVED;
    }
    fields_set_expiry(&edit->hash, name, (uint64_t)time);
    edit->event = "hexpire";
    return CHANGED;
}

static int64_t clear_time(struct edit *edit, struct bytes name)
{
    if (fields_expiry(&edit->hash, name) == 0) {
        return NO_TIME;
    }
    fields_set_expiry(&edit->hash, name, 0);
    edit->event = "hpersist";
    return CHANGED;
}

static int save_and_close(struct edit *edit, struct buf *reply)
{
    if (edit->event != NULL) {
        notify_event(edit->hash.machine, edit->event, edit->request->args[0]);
        /* Cannot be refused: that needs an addition to rows. */
        (void)fields_save(&edit->hash, reply);
    }
    return fields_close(&edit->hash);
}

/* ---- HEXPIRE, HPERSIST and HTTL ---- */

typedef int64_t (*field_fn)(struct edit *edit, struct bytes name);

/* The unit of the times that a command takes or returns. */
static int64_t unit_ms_of(enum op op)
{
    const bool is_ms = op == command_rows[CMD_HPEXPIRE].op ||
                       op == command_rows[CMD_HPEXPIREAT].op || op == command_rows[CMD_HPTTL].op ||
                       op == command_rows[CMD_HPEXPIRETIME].op;
    return is_ms ? 1 : 1000;
}

/* REQUEST_ABSOLUTE if those times are Unix times. */
static uint32_t time_flags_of(enum op op)
{
    const bool is_absolute =
        op == command_rows[CMD_HEXPIREAT].op || op == command_rows[CMD_HPEXPIREAT].op ||
        op == command_rows[CMD_HEXPIRETIME].op || op == command_rows[CMD_HPEXPIRETIME].op;
    return is_absolute ? REQUEST_ABSOLUTE : 0;
}

/* Replies with the result of `each` for every field that exists. */
static int reply_each(struct edit *edit, field_fn each, struct buf *reply)
{
    const struct request *request = edit->request;
    reply_array(reply, request->arg_count - edit->first);
    for (size_t i = edit->first; i < request->arg_count; i++) {
        struct bytes value;
        const bool exists = fields_get(&edit->hash, request->args[i], &value);
        reply_integer(reply, exists ? each(edit, request->args[i]) : NO_FIELD);
    }
    return save_and_close(edit, reply);
}

static int64_t apply_time_if_allowed(struct edit *edit, struct bytes name)
{
    const int64_t time = expiry_of_request(edit->hash.machine, &edit->times);
    return expiry_conditions_hold(edit->times.flags, fields_expiry(&edit->hash, name), time)
               ? apply_time(edit, name)
               : UNCHANGED;
}

int hash_expire_fields(struct machine *machine, const struct request *request, struct buf *reply)
{
    const int64_t unit_ms = unit_ms_of(request->op);
    struct edit edit = {.request = request, .times = {.flags = time_flags_of(request->op)}};
    size_t at = 2;
    for (; !is_at_fields(request, at) && expiry_condition_named(request->args[at]) != 0; at++) {
        edit.times.flags |= expiry_condition_named(request->args[at]);
    }
    if (!expiry_check_conditions(edit.times.flags, reply) || !parse_fields(&edit, at, 1, reply) ||
        !expiry_read_time(request->args[1], rule_of(request, unit_ms), &edit.times, reply)) {
        return Q_OK;
    }
    return open_for_times(&edit, machine, reply) ? reply_each(&edit, apply_time_if_allowed, reply)
                                                 : fields_close(&edit.hash);
}

/* For commands that have only a key and fields. */
static int visit_fields(struct machine *machine,
                        struct edit *edit,
                        field_fn each,
                        struct buf *reply)
{
    if (!parse_fields(edit, 1, 1, reply)) {
        return Q_OK;
    }
    return fields_open(&edit->hash, machine, edit->request->args[0], &type_hash, reply)
               ? reply_each(edit, each, reply)
               : fields_close(&edit->hash);
}

int hash_hpersist(struct machine *machine, const struct request *request, struct buf *reply)
{
    return visit_fields(machine, &(struct edit){.request = request}, clear_time, reply);
}

static int64_t field_time_of(struct edit *edit, struct bytes name)
{
    return expiry_left(&edit->times, fields_expiry(&edit->hash, name),
                       expiry_now_ms(edit->hash.machine));
}

int hash_field_times(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct edit edit = {
        .request = request,
        .times = {.flags = time_flags_of(request->op), .a = unit_ms_of(request->op)}};
    return visit_fields(machine, &edit, field_time_of, reply);
}

/* ---- HGETDEL and HGETEX ---- */

/* Checks the size of the reply before any change, because changes to a hash in the row layout are
 * written at once. */
static bool values_fit(struct edit *edit, struct buf *reply)
{
    size_t size = 0;
    for (size_t i = edit->first; i < edit->request->arg_count; i++) {
        struct bytes value;
        size += fields_get(&edit->hash, edit->request->args[i], &value) ? 5 + value.size : 1;
        if (size > WRITE_REPLY_SIZE_MAX) {
            reply_error(reply, "TOOBIG", "the reply would exceed 32 MiB; nothing was done");
            return false;
        }
    }
    return true;
}

/* Replies with the value of each field, and then changes the field unless `change` is NULL. */
static int reply_values(struct edit *edit, field_fn change, struct buf *reply)
{
    const struct request *request = edit->request;
    if (!values_fit(edit, reply)) {
        return fields_close(&edit->hash);
    }
    reply_array(reply, request->arg_count - edit->first);
    for (size_t i = edit->first; i < request->arg_count; i++) {
        struct bytes value;
        if (!fields_get(&edit->hash, request->args[i], &value)) {
            reply_nil(reply);
            continue;
        }
        reply_bulk(reply, value);
        if (change != NULL) {
            (void)change(edit, request->args[i]);
        }
    }
    return save_and_close(edit, reply);
}

static int64_t remove_field(struct edit *edit, struct bytes name)
{
    edit->event = "hdel";
    return fields_remove(&edit->hash, name);
}

int hash_hgetdel(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct edit edit = {.request = request};
    if (!parse_fields(&edit, 1, 1, reply)) {
        return Q_OK;
    }
    return fields_open(&edit.hash, machine, request->args[0], &type_hash, reply)
               ? reply_values(&edit, remove_field, reply)
               : fields_close(&edit.hash);
}

int hash_hgetex(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct edit edit = {.request = request};
    struct parsed_expiry expiry = {0};
    size_t at = 1;
    while (!is_at_fields(request, at)) {
        if (!expiry_take_option(request, OP_GETEX, &at, &expiry)) {
            (void)parse_syntax_error(reply);
            return Q_OK;
        }
    }
    if (!parse_fields(&edit, at, 1, reply) ||
        !expiry_read_option(&expiry, rule_of(request, 0), &edit.times, reply)) {
        return Q_OK;
    }
    const field_fn change = (edit.times.flags & REQUEST_EXPIRES) != 0 ? apply_time : clear_time;
    return open_for_times(&edit, machine, reply)
               ? reply_values(&edit, expiry.option != NULL ? change : NULL, reply)
               : fields_close(&edit.hash);
}

/* ---- HSETEX ---- */

/* The conditions on the key and on all fields: each REQUEST_NX, REQUEST_XX or 0. */
struct set_conditions {
    uint32_t of_key;
    uint32_t of_fields;
};

/* Returns false if the word is not a condition, or contradicts an earlier one. */
static bool take_condition(struct bytes word, struct set_conditions *conditions)
{
    const bool is_of_fields = bytes_equal_word(word, "FNX") || bytes_equal_word(word, "FXX");
    const uint32_t flag =
        expiry_condition_named(is_of_fields ? bytes_of(word.data + 1, word.size - 1) : word);
    uint32_t *flags = is_of_fields ? &conditions->of_fields : &conditions->of_key;
    *flags |= flag;
    return *flags == flag && (flag == REQUEST_NX || flag == REQUEST_XX);
}

static bool parse_set_options(struct edit *edit,
                              struct set_conditions *conditions,
                              struct buf *error)
{
    const struct request *request = edit->request;
    struct parsed_expiry expiry = {0};
    size_t at = 1;
    while (!is_at_fields(request, at)) {
        if (!expiry_take_option(request, OP_SET, &at, &expiry) &&
            !take_condition(request->args[at++], conditions)) {
            return parse_syntax_error(error);
        }
    }
    return parse_fields(edit, at, 2, error) &&
           expiry_read_option(&expiry, rule_of(request, 0), &edit->times, error);
}

static bool conditions_hold(struct edit *edit, struct set_conditions conditions)
{
    bool holds = conditions.of_key != (fields_count(&edit->hash) > 0 ? REQUEST_NX : REQUEST_XX);
    for (size_t i = edit->first; holds && conditions.of_fields != 0 && i < edit->request->arg_count;
         i += 2) {
        struct bytes value;
        holds = fields_get(&edit->hash, edit->request->args[i], &value) ==
                (conditions.of_fields == REQUEST_XX);
    }
    return holds;
}

int hash_hsetex(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct edit edit = {.request = request};
    struct set_conditions conditions = {0};
    if (!parse_set_options(&edit, &conditions, reply)) {
        return Q_OK;
    }
    if (!open_for_times(&edit, machine, reply)) {
        return fields_close(&edit.hash);
    }
    const bool holds = conditions_hold(&edit, conditions);
    reply_integer(reply, holds);
    if (!holds) {
        return fields_close(&edit.hash);
    }
    for (size_t i = edit.first; i < request->arg_count; i += 2) {
        const struct bytes name = request->args[i];
        if ((edit.times.flags & REQUEST_KEEP_TTL) != 0) {
            fields_update(&edit.hash, name, request->args[i + 1]);
        } else {
            (void)fields_put(&edit.hash, name, request->args[i + 1]);
        }
        if ((edit.times.flags & REQUEST_EXPIRES) != 0) {
            (void)apply_time(&edit, name);
        }
    }
    if (edit.event == NULL) {
        edit.event = "hset";
        return save_and_close(&edit, reply);
    }
    notify_event(machine, "hset", request->args[0]);
    if (expiry_has_passed(machine, expiry_of_request(machine, &edit.times))) {
        notify_event(machine, "hexpire", request->args[0]); /* As Valkey does, before hexpired. */
    }
    return save_and_close(&edit, reply);
}
