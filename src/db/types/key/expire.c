/* Commands about when keys expire. db/machine/expiry.c removes them. */
#include "db/types/key/expire.h"

#include "base/err.h"
#include "base/mark.h"
#include "db/machine/machine_private.h"
#include "db/types/string/string_value.h"

bool expiry_conditions_hold(uint32_t flags, uint64_t old_ms, int64_t time)
{
    if ((flags & REQUEST_NX) != 0 && old_ms != 0) {
        return false;
    }
    if ((flags & REQUEST_XX) != 0 && old_ms == 0) {
        return false;
    }
    if ((flags & REQUEST_GT) != 0 && (old_ms == 0 || time <= (int64_t)old_ms)) {
        return false;
    }
    return (flags & REQUEST_LT) == 0 || old_ms == 0 || time < (int64_t)old_ms;
}

bool expiry_has_passed(struct machine *machine, int64_t time)
{
    return time <= 0 || expiry_is_over(machine, (uint64_t)time);
}

uint64_t expiry_now_ms(const struct machine *machine)
{
    const uint64_t shard_ms = machine_ms(machine);
    return machine->read_now_ms > shard_ms ? machine->read_now_ms : shard_ms;
}

static uint64_t own_expiry(const struct value *value)
{
    return key_own_expiry(value->expires_ms, &value->field_times);
}

/* Gives an existing key a new expiry time; a time that has passed removes the key. Returns Q_OK or
 * the engine's error. */
static int set_expiry(struct machine *machine,
                      struct bytes key,
                      const struct value *value,
                      int64_t time)
{
    if (expiry_has_passed(machine, time)) {
        Q_MARK(MACHINE_EXPIRE_REMOVES);
        return key_remove(machine, key, value);
    }
    value_write_timed(machine, key, value, value, (uint64_t)time);
    return Q_OK;
}

static void clear_expiry(struct machine *machine, struct bytes key, const struct value *value)
{
    value_write_timed(machine, key, value, value, 0);
}

int key_expire(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    const int64_t time = expiry_of_request(machine, request);
    const bool does =
        value.exists && expiry_conditions_hold(request->flags, own_expiry(&value), time);
    if (does) {
        err = set_expiry(machine, request->args[0], &value, time);
    }
    reply_integer(reply, does ? 1 : 0);
    value_release(machine, &value);
    return err;
}

int key_persist(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    const int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    const bool does = value.exists && own_expiry(&value) != 0;
    if (does) {
        clear_expiry(machine, request->args[0], &value);
    }
    reply_integer(reply, does ? 1 : 0);
    value_release(machine, &value);
    return Q_OK;
}

int64_t expiry_left(const struct request *request, uint64_t expires_ms, uint64_t now_ms)
{
    uint64_t ms = expires_ms;
    if (expires_ms == 0) {
        return -1;
    }
    if ((request->flags & REQUEST_ABSOLUTE) == 0) {
        ms = ms > now_ms ? ms - now_ms : 0;
    }
    return (int64_t)(request->a == 1000 ? (ms + 500) / 1000 : ms);
}

int key_ttl(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    const int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    const uint64_t now_ms = expiry_now_ms(machine);
    reply_integer(reply, value.exists ? expiry_left(request, own_expiry(&value), now_ms) : -2);
    value_release(machine, &value);
    return Q_OK;
}

static int get_and_expire(struct string *string, const void *parsed, struct buf *reply)
{
    const struct request *request = parsed;
    struct machine *machine = string->machine;
    if (!string_fits_reply(string, string->size, reply)) {
        return Q_OK;
    }
    const int err = reply_string(string, reply);
    if (err != Q_OK || !string->value.exists) {
        return err;
    }
    if ((request->flags & REQUEST_EXPIRES) != 0) {
        return set_expiry(machine, string->key, &string->value,
                          expiry_of_request(machine, request));
    }
    if ((request->flags & REQUEST_PERSIST) != 0 && string->value.expires_ms != 0) {
        clear_expiry(machine, string->key, &string->value);
    }
    return Q_OK;
}

int string_get_expire(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], get_and_expire, request, reply);
}

static int get_and_delete(struct string *string, const void *parsed, struct buf *reply)
{
    (void)parsed;
    if (!string_fits_reply(string, string->size, reply)) {
        return Q_OK;
    }
    const int err = reply_string(string, reply);
    return err == Q_OK && string->value.exists
               ? key_remove(string->machine, string->key, &string->value)
               : err;
}

int string_get_delete(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], get_and_delete, NULL, reply);
}

/* ---- parsers (encodings.h) ---- */

struct expiry_option {
    const char *word;
    enum op op;      /* The operation that accepts it; OP_NOTHING = both SET and GETEX. */
    uint32_t flags;  /* Request flags that the option sets. */
    int64_t unit_ms; /* 0 = the option takes no time. */
};

static const struct expiry_option options[] = {
    {"EX", OP_NOTHING, REQUEST_EXPIRES, 1000},
    {"PX", OP_NOTHING, REQUEST_EXPIRES, 1},
    {"EXAT", OP_NOTHING, REQUEST_EXPIRES | REQUEST_ABSOLUTE, 1000},
    {"PXAT", OP_NOTHING, REQUEST_EXPIRES | REQUEST_ABSOLUTE, 1},
    {"KEEPTTL", OP_SET, REQUEST_KEEP_TTL, 0},
    {"PERSIST", OP_GETEX, REQUEST_PERSIST, 0},
};

/* A relative time is limited, so that it cannot overflow whatever timestamp the log entry gets. */
bool expiry_read_time(struct bytes text,
                      struct time_rule rule,
                      struct request *out_times,
                      struct buf *error)
{
    const int64_t highest = (out_times->flags & REQUEST_ABSOLUTE) != 0 ? INT64_MAX : TTL_MS_MAX;
    int64_t time = 0;
    if (!parse_integer(text, &time, error)) {
        return false;
    }
    if (time > highest / rule.unit_ms || time < rule.lowest_ms / rule.unit_ms ||
        time * rule.unit_ms < rule.lowest_ms) {
        reply_error(error, "ERR", "invalid expire time in '%s' command", rule.command);
        return false;
    }
    out_times->a = time * rule.unit_ms;
    return true;
}

static bool take_time(struct parse *parse, struct bytes text, int64_t unit_ms, int64_t lowest)
{
    const struct time_rule rule = {parse->command->name, unit_ms, lowest};
    return expiry_read_time(text, rule, parse->request, parse->error);
}

static const struct expiry_option *find_option(enum op op, struct bytes word)
{
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        const bool fits = options[i].op == OP_NOTHING || options[i].op == op;
        if (fits && bytes_equal_word(word, options[i].word)) {
            return &options[i];
        }
    }
    return NULL;
}

bool expiry_take_option(const struct request *request,
                        enum op like,
                        size_t *at,
                        struct parsed_expiry *expiry)
{
    const struct expiry_option *option = find_option(like, request->args[*at]);
    /* Repeating the same option replaces its earlier value, as in Redis. */
    if (option == NULL || (expiry->option != NULL && expiry->option != option)) {
        return false;
    }
    if (option->unit_ms > 0 && *at + 1 == request->arg_count) {
        return false;
    }
    (*at)++;
    expiry->option = option;
    if (option->unit_ms > 0) {
        expiry->time = request->args[(*at)++];
    }
    return true;
}

bool parse_expiry_option(struct parse *parse, size_t *at, struct parsed_expiry *expiry)
{
    const struct request line = {.args = parse->args, .arg_count = parse->arg_count};
    return expiry_take_option(&line, parse->request->op, at, expiry);
}

bool expiry_read_option(const struct parsed_expiry *expiry,
                        struct time_rule rule,
                        struct request *out_times,
                        struct buf *error)
{
    if (expiry->option == NULL) {
        return true;
    }
    out_times->flags |= expiry->option->flags;
    rule.unit_ms = expiry->option->unit_ms;
    return rule.unit_ms == 0 || expiry_read_time(expiry->time, rule, out_times, error);
}

bool parse_expiry_finish(struct parse *parse, const struct parsed_expiry *expiry)
{
    const struct time_rule rule = {.command = parse->command->name, .lowest_ms = 1};
    return expiry_read_option(expiry, rule, parse->request, parse->error);
}

bool parse_getex(struct parse *parse)
{
    struct parsed_expiry expiry = {0};
    parse->request->arg_count = 1;
    for (size_t at = 2; at < parse->arg_count;) {
        if (!parse_expiry_option(parse, &at, &expiry)) {
            return parse_syntax_error(parse->error);
        }
    }
    return parse_expiry_finish(parse, &expiry);
}

bool parse_setex(struct parse *parse)
{
    const struct bytes time = parse->args[2];
    parse->args[2] = parse->args[3];
    parse->request->arg_count = 2;
    return take_time(parse, time, parse->request->a, 1);
}

uint32_t expiry_condition_named(struct bytes word)
{
    return (bytes_equal_word(word, "NX") ? REQUEST_NX : 0) |
           (bytes_equal_word(word, "XX") ? REQUEST_XX : 0) |
           (bytes_equal_word(word, "GT") ? REQUEST_GT : 0) |
           (bytes_equal_word(word, "LT") ? REQUEST_LT : 0);
}

bool expiry_check_conditions(uint32_t flags, struct buf *error)
{
    if ((flags & REQUEST_NX) != 0 && (flags & (REQUEST_XX | REQUEST_GT | REQUEST_LT)) != 0) {
        return parse_refuse(error,
                            "NX and XX, GT or LT options at the same time are not compatible");
    }
    if ((flags & REQUEST_GT) != 0 && (flags & REQUEST_LT) != 0) {
        return parse_refuse(error, "GT and LT options at the same time are not compatible");
    }
    return true;
}

static bool expire_conditions(struct parse *parse)
{
    for (size_t i = 3; i < parse->arg_count; i++) {
        const struct bytes word = parse->args[i];
        if (expiry_condition_named(word) == 0) {
            reply_error(parse->error, "ERR", "Unsupported option %.*s",
                        (int)(word.size < 128 ? word.size : 128), (const char *)word.data);
            return false;
        }
        parse->request->flags |= expiry_condition_named(word);
    }
    return expiry_check_conditions(parse->request->flags, parse->error);
}

/* A time that has passed is fine: it removes the key. */
bool parse_expire(struct parse *parse)
{
    parse->request->arg_count = 1;
    return expire_conditions(parse) &&
           take_time(parse, parse->args[2], parse->request->a, INT64_MIN);
}
