/* Commands about when keys expire. db/machine/expiry.c removes them. */
#include "base/err.h"
#include "base/mark.h"
#include "db/machine/machine_private.h"
#include "db/types/encodings.h"
#include "db/types/string_value.h"

/* Whether the conditions of EXPIRE hold; a key that never expires does so after any time. */
static bool expire_may(const struct request *request, uint64_t old_ms, int64_t time)
{
    if ((request->flags & REQUEST_NX) != 0 && old_ms != 0) {
        return false;
    }
    if ((request->flags & REQUEST_XX) != 0 && old_ms == 0) {
        return false;
    }
    if ((request->flags & REQUEST_GT) != 0 && (old_ms == 0 || time <= (int64_t)old_ms)) {
        return false;
    }
    return (request->flags & REQUEST_LT) == 0 || old_ms == 0 || time < (int64_t)old_ms;
}

/* Gives a key that exists another time; one that has passed removes it. Q_OK or the engine's error.
 */
static int set_expiry(struct machine *machine,
                      struct bytes key,
                      const struct value *value,
                      int64_t time)
{
    if (time <= 0 || expiry_is_over(machine, (uint64_t)time)) {
        Q_MARK(MACHINE_EXPIRE_REMOVES);
        return key_remove(machine, key, value);
    }
    expiry_move(machine, key, value->expires_ms, (uint64_t)time);
    value_write_expiry(machine, key, value, (uint64_t)time);
    return Q_OK;
}

static void clear_expiry(struct machine *machine, struct bytes key, const struct value *value)
{
    expiry_move(machine, key, value->expires_ms, 0);
    value_write_expiry(machine, key, value, 0);
}

int key_expire(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    const int64_t time = expiry_of_request(machine, request);
    const bool does = value.exists && expire_may(request, value.expires_ms, time);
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
    const bool does = value.exists && value.expires_ms != 0;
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
    const uint64_t shard_ms = machine_ms(machine);
    const uint64_t now_ms = machine->read_now_ms > shard_ms ? machine->read_now_ms : shard_ms;
    reply_integer(reply, value.exists ? expiry_left(request, value.expires_ms, now_ms) : -2);
    value_release(machine, &value);
    return Q_OK;
}

static int get_and_expire(struct string *string, const void *parsed, struct buf *reply)
{
    const struct request *request = parsed;
    struct machine *machine = string->machine;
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
    enum op op;      /* Whose option it is; OP_NOTHING = of both SET and GETEX. */
    uint32_t flags;  /* Of the request. */
    int64_t unit_ms; /* 0 = it takes no time. */
};

static const struct expiry_option options[] = {
    {"EX", OP_NOTHING, REQUEST_EXPIRES, 1000},
    {"PX", OP_NOTHING, REQUEST_EXPIRES, 1},
    {"EXAT", OP_NOTHING, REQUEST_EXPIRES | REQUEST_ABSOLUTE, 1000},
    {"PXAT", OP_NOTHING, REQUEST_EXPIRES | REQUEST_ABSOLUTE, 1},
    {"KEEPTTL", OP_SET, REQUEST_KEEP_TTL, 0},
    {"PERSIST", OP_GETEX, REQUEST_PERSIST, 0},
};

static bool refuse_time(struct parse *parse)
{
    reply_error(parse->error, "ERR", "invalid expire time in '%s' command", parse->command->name);
    return false;
}

/* Reads a time; `lowest` is the smallest one in ms. A relative one must not overflow whatever stamp
 * the log entry gets. */
static bool take_time(struct parse *parse, struct bytes text, int64_t unit_ms, int64_t lowest)
{
    const bool is_absolute = (parse->request->flags & REQUEST_ABSOLUTE) != 0;
    const int64_t highest = is_absolute ? INT64_MAX : TTL_MS_MAX;
    int64_t time = 0;
    if (!parse_integer(text, &time, parse->error)) {
        return false;
    }
    if (time > highest / unit_ms || time < lowest / unit_ms) {
        return refuse_time(parse);
    }
    parse->request->a = time * unit_ms;
    return parse->request->a >= lowest || refuse_time(parse);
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

bool parse_expiry_option(struct parse *parse, size_t *at, struct parsed_expiry *expiry)
{
    const struct expiry_option *option = find_option(parse->request->op, parse->args[*at]);
    /* The same one again takes the place of the first (as Redis). */
    if (option == NULL || (expiry->option != NULL && expiry->option != option)) {
        return false;
    }
    if (option->unit_ms > 0 && *at + 1 == parse->arg_count) {
        return false;
    }
    (*at)++;
    expiry->option = option;
    if (option->unit_ms > 0) {
        expiry->time = parse->args[(*at)++];
    }
    return true;
}

bool parse_expiry_finish(struct parse *parse, const struct parsed_expiry *expiry)
{
    if (expiry->option == NULL) {
        return true;
    }
    parse->request->flags |= expiry->option->flags;
    return expiry->option->unit_ms == 0 ||
           take_time(parse, expiry->time, expiry->option->unit_ms, 1);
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

static bool expire_conditions(struct parse *parse)
{
    for (size_t i = 3; i < parse->arg_count; i++) {
        const struct bytes word = parse->args[i];
        if (bytes_equal_word(word, "NX")) {
            parse->request->flags |= REQUEST_NX;
        } else if (bytes_equal_word(word, "XX")) {
            parse->request->flags |= REQUEST_XX;
        } else if (bytes_equal_word(word, "GT")) {
            parse->request->flags |= REQUEST_GT;
        } else if (bytes_equal_word(word, "LT")) {
            parse->request->flags |= REQUEST_LT;
        } else {
            reply_error(parse->error, "ERR", "Unsupported option %.*s",
                        (int)(word.size < 128 ? word.size : 128), (const char *)word.data);
            return false;
        }
    }
    const uint32_t flags = parse->request->flags;
    if ((flags & REQUEST_NX) != 0 && (flags & (REQUEST_XX | REQUEST_GT | REQUEST_LT)) != 0) {
        return parse_refuse(parse->error,
                            "NX and XX, GT or LT options at the same time are not compatible");
    }
    if ((flags & REQUEST_GT) != 0 && (flags & REQUEST_LT) != 0) {
        return parse_refuse(parse->error, "GT and LT options at the same time are not compatible");
    }
    return true;
}

/* A time that has passed is fine: it removes the key. */
bool parse_expire(struct parse *parse)
{
    parse->request->arg_count = 1;
    return expire_conditions(parse) &&
           take_time(parse, parse->args[2], parse->request->a, INT64_MIN);
}
