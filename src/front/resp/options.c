#include "front/resp/options.h"

#include "base/inline.h"
#include "base/mark.h"
#include "db/text/request_id.h"
#include "front/acl/directory.h"
#include "front/request_level.h"
#include "front/resp/causal.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"

/* ---- levels ---- */

static bool take_level(struct call *call, struct bytes value)
{
    const bool writes = op_writes(call->command->op);
    const char *what = writes ? "write" : "read";
    enum cluster_level level = CLUSTER_LEVEL_LINEARIZABLE;
    const bool is_known =
        cluster_level_parse(value, &level) && cluster_engine_serves(call->keyspace->engine, level);
    if (is_known && request_level_is_possible(call->keyspace, writes, level)) {
        call->request.level = request_level_of(level);
        return true;
    }
    Q_MARK(FRONT_LEVEL_REFUSED);
    char possible[REQUEST_LEVELS_SIZE];
    request_levels_print(call->keyspace, writes, possible);
    if (!is_known) {
        resp_print_error_format(call->out, "LEVEL", "'%.*s' is not possible; a %s here can be: %s",
                                (int)(value.size < 32 ? value.size : 32), (const char *)value.data,
                                what, possible);
    } else if (level == CLUSTER_LEVEL_LOCAL && writes) {
        resp_print_error_format(call->out, "LEVEL", "local is for reads; a write here can be: %s",
                                possible);
    } else {
        resp_print_error_format(
            call->out, "LEVEL", "%s is below the floor of keyspace '%s'; a %s here can be: %s",
            cluster_level_text(level), call->keyspace->name.text, what, possible);
    }
    return false;
}

/* The connection's level, or else its user's; 0 = neither has one. */
static enum cluster_level preferred_level(const struct call *call)
{
    const enum cluster_level own = resp_session_level(call->resp);
    return own == 0 && call->resp->session->front->checks_access
               ? session_user_level(call->resp->session)
               : own;
}

enum level resp_options_default_level(const struct call *call)
{
    const enum cluster_level own = preferred_level(call);
    enum cluster_level level = call->keyspace->level;
    if (own != 0 && cluster_engine_serves(call->keyspace->engine, own)) {
        level = cluster_level_is_below(own, call->keyspace->floor) ? call->keyspace->floor : own;
    }
    return level == CLUSTER_LEVEL_LINEARIZABLE ? LEVEL_DEFAULT : request_level_of(level);
}

/* Applies the default level, except in a Raft keyspace to writes, WATCH and commands inside MULTI,
 * which are always linearizable. */
static void take_default_level(struct call *call, enum level level)
{
    const enum op op = call->command->op;
    const bool is_strict = call->keyspace->engine == CLUSTER_ENGINE_RAFT &&
                           (op_writes(op) || op == OP_VERSIONS || call->resp->transaction.is_open);
    if (level != LEVEL_DEFAULT && !is_strict) {
        call->request.level = level;
    }
}

/* ---- the other options ---- */

static bool take_max_stale(struct call *call, struct bytes value)
{
    int64_t ms = 0;
    if (op_writes(call->command->op)) {
        return call_refuse(call, "MAXSTALE is for reads");
    }
    if (!bytes_to_int64(value, &ms) || ms <= 0) {
        return call_refuse(call, "MAXSTALE must be a positive number of ms");
    }
    call->request.max_stale_ms = (uint64_t)ms;
    return true;
}

static bool take_request_id(struct call *call, struct bytes value)
{
    if (!op_writes(call->command->op)) {
        return call_refuse(call, "REQID is for writes");
    }
    if (!request_id_is_sound(value)) {
        Q_MARK(FRONT_ID_REFUSED);
        return call_refuse(call, "REQID must be <unix ms>-<1 to 40 of A-Z a-z 0-9 _ ->");
    }
    call->request.request_id = value;
    return true;
}

static bool take_meta(struct call *call, struct bytes value)
{
    (void)value;
    call->wants_meta = true;
    if (call->prefix != NULL && call->resp->transaction.is_open) {
        return call_refuse(call, "WITHMETA is not possible in a transaction");
    }
    return resp_causal_may_have_meta(call);
}

static bool parse_stamp(struct bytes text, struct dot *out_stamp)
{
    const uint8_t *point = text.size > 0 ? memchr(text.data, '.', text.size) : NULL;
    const size_t size = point != NULL ? (size_t)(point - text.data) : 0;
    int64_t time = 0;
    int64_t origin = 0;
    if (point == NULL || !bytes_to_int64(bytes_of(text.data, size), &time) ||
        !bytes_to_int64(bytes_of(point + 1, text.size - size - 1), &origin) || time <= 0 ||
        origin <= 0 || origin > INT32_MAX) {
        return false;
    }
    *out_stamp = (struct dot){(hlc_time)time, (origin_id)origin};
    return true;
}

static bool take_stamp(struct call *call, struct bytes value)
{
    const enum command_id id = call->command->id;
    if (id == CMD_GET && call->request.level == LEVEL_ONE && bytes_equal_word(value, "HERE") &&
        !call->resp->transaction.is_open) {
        call->request.level = LEVEL_LOCAL; /* No other replica may answer (rounds_take). */
        return true;
    }
    const bool is_plain =
        (id == CMD_SET && call->arg_count == 3) || (id == CMD_DEL && call->arg_count == 2);
    if (!is_plain || call->resp->transaction.is_open || call->keyspace->keeps_siblings ||
        call->keyspace->engine != CLUSTER_ENGINE_LEADERLESS ||
        !request_level_is_possible(call->keyspace, true, CLUSTER_LEVEL_ONE)) {
        return call_refuse(call, "STAMP is for a plain SET or DEL of one key, in a leaderless "
                                 "keyspace that allows level one and keeps no siblings");
    }
    call->copy = (struct write_copy){.kind = COPY_NONE};
    if (bytes_equal_word(value, "NEW")) {
        call->copy.kind = COPY_QUERY;
    } else if (parse_stamp(value, &call->copy.stamp)) {
        call->copy.kind = COPY_ORDERED;
    } else if (!bytes_equal_word(value, "NONE")) {
        return call_refuse(call, "STAMP must be NEW, NONE or a reply to NEW");
    }
    call->has_stamp = true;
    return true;
}

/* ---- the table ---- */

enum option_id {
    OPTION_LEVEL,
    OPTION_MAX_STALE,
    OPTION_REQUEST_ID,
    OPTION_AFTER,
    OPTION_META,
    OPTION_STAMP, /* This and later options are only allowed after Q.WITH. */
    OPTION_COUNT  /* Also means "no option". */
};

static const struct option {
    const char *name;
    size_t width; /* Words, including the name. */
    bool (*take)(struct call *call, struct bytes value);
} options[OPTION_COUNT] = {
    [OPTION_LEVEL] = {"LEVEL", 2, take_level},
    [OPTION_MAX_STALE] = {"MAXSTALE", 2, take_max_stale},
    [OPTION_REQUEST_ID] = {"REQID", 2, take_request_id},
    [OPTION_AFTER] = {"AFTER", 2, resp_causal_after},
    [OPTION_META] = {"WITHMETA", 1, take_meta},
    [OPTION_STAMP] = {"STAMP", 2, take_stamp},
};

/* The options of one command line. */
struct found {
    bool has[OPTION_COUNT];
    struct bytes values[OPTION_COUNT]; /* The last word of each option. */
    size_t own_count;                  /* Arguments that are left for the command. */
};

static enum option_id option_named(struct bytes word)
{
    size_t id = 0;
    while (id < OPTION_COUNT && !bytes_equal_word(word, options[id].name)) {
        id++;
    }
    return (enum option_id)id;
}

/* ---- the prefix form ---- */

/* The position of the command name in a Q.WITH line; `count` or more when there is none. */
Q_NOINLINE static size_t skip_prefix(const struct bytes *args, size_t count)
{
    size_t at = 1;
    while (at < count && option_named(args[at]) != OPTION_COUNT) {
        at += options[option_named(args[at])].width;
    }
    return at;
}

/* False after printing an error. */
static bool find_in_prefix(const struct call *call, struct found *found)
{
    for (size_t at = 0; at < call->prefix_count;) {
        const enum option_id id = option_named(call->prefix[at]);
        if (found->has[id]) {
            resp_print_error_format(call->out, "ERR", "Q.WITH: %s is given twice",
                                    options[id].name);
            return false;
        }
        at += options[id].width;
        found->has[id] = true;
        found->values[id] = call->prefix[at - 1];
    }
    return true;
}

/* ---- the trailing form ---- */

static bool allows_trailing(const struct resp_session *resp)
{
    return resp->trailing == TRAILING_AS_LISTENER ? !resp->session->listener->ignores_trailing
                                                  : resp->trailing == TRAILING_ON;
}

/* Returns the option that the first `count` arguments end with, of which the first `reserved` are
 * the command's own. WITHMETA is tried first, because it could also be read as the value of the
 * word before it. */
static enum option_id last_option(const struct call *call, size_t count, size_t reserved)
{
    for (size_t id = OPTION_STAMP; id-- > 0;) {
        if (count >= reserved + options[id].width &&
            bytes_equal_word(call->args[count - options[id].width], options[id].name)) {
            return (enum option_id)id;
        }
    }
    return OPTION_COUNT;
}

static size_t count_required(const struct command *command)
{
    return (size_t)(command->arity < 0 ? -command->arity : command->arity);
}

/* A cheap test that rules out most lines. */
static bool may_end_with_option(const struct call *call)
{
    const size_t required = count_required(call->command);
    return call->prefix == NULL && call->arg_count > required && allows_trailing(call->resp) &&
           last_option(call, call->arg_count, required) != OPTION_COUNT;
}

/* How many arguments cannot be options: those the command needs, and the free text after IFEQ,
 * IFNE and MATCH. */
static size_t count_reserved(const struct call *call)
{
    size_t reserved = count_required(call->command);
    for (size_t at = reserved; call->command->arity < 0 && at + 1 < call->arg_count; at++) {
        const struct bytes word = call->args[at];
        if (bytes_equal_word(word, "IFEQ") || bytes_equal_word(word, "IFNE") ||
            bytes_equal_word(word, "MATCH")) {
            at++;
            reserved = at + 1;
        }
    }
    return reserved;
}

/* Reads options from the end of the line, until a word is no option or repeats one. */
static struct found find_trailing(const struct call *call)
{
    struct found found = {.own_count = call->arg_count};
    if (!command_takes_trailing_options(call->command)) {
        return found;
    }
    const size_t reserved = count_reserved(call);
    enum option_id id = last_option(call, found.own_count, reserved);
    while (id != OPTION_COUNT && !found.has[id]) {
        found.has[id] = true;
        found.values[id] = call->args[found.own_count - 1];
        found.own_count -= options[id].width;
        id = last_option(call, found.own_count, reserved);
    }
    return found;
}

/* A list of arguments is all data. But the clients of the tools' port, and those that have asked
 * for trailing options, may mean an option by its name in capitals, so there such a list is
 * refused. False after printing an error. */
static bool check_list_end(const struct call *call)
{
    const bool may_mean_option = call->resp->trailing == TRAILING_ON ||
                                 call->resp->session->listener->mode == LISTENER_CLUSTER;
    if (!may_mean_option || (call->command->flags & COMMAND_DATA_LIST) == 0) {
        return true;
    }
    for (size_t id = 0; id < OPTION_STAMP; id++) {
        const struct option *option = &options[id];
        const size_t at = call->arg_count - option->width;
        if (at >= count_required(call->command) &&
            bytes_equal(call->args[at], bytes_of_text(option->name))) {
            resp_print_error_format(call->out, "ERR",
                                    "'%s' ends like the option %s: put Q.WITH and its options "
                                    "before the command, or Q.WITH alone if all of it is data",
                                    call->command->name, option->name);
            return false;
        }
    }
    return true;
}

/* ---- both forms ---- */

/* Finds the command's row. Most subcommands are resolved later, through their parent; one that has
 * no `answer` handler replaces the command here. */
static void look_up(struct call *call)
{
    /* A pipeline often repeats one command. A call from the HTTP route has no session. */
    const struct resp_session *resp = call->resp;
    const struct command *last =
        resp != NULL && resp->last_parent == NULL ? resp->last_command : NULL;
    const struct command *command =
        last != NULL && command_has_name(last, call->args[0]) ? last : commands_find(call->args[0]);
    call->command = command;
    if (command == NULL || command->subcommands == NULL || call->arg_count < 2) {
        return;
    }
    const struct command *sub = commands_find_sub(command, call->args[1]);
    if (sub != NULL && command_handlers[sub->id].answer == NULL) {
        call->parent = command;
        call->command = sub;
    }
}

void resp_options_resolve(struct call *call)
{
    look_up(call);
    if (call->command == NULL || call->command->id != CMD_Q_WITH) {
        return;
    }
    const size_t at = skip_prefix(call->args, call->arg_count);
    if (at >= call->arg_count) {
        return;
    }
    struct call inner = *call;
    inner.prefix = call->args + 1;
    inner.prefix_count = at - 1;
    inner.args += at;
    inner.arg_count -= at;
    look_up(&inner);
    if (inner.command == NULL || command_takes_options(inner.command)) {
        *call = inner;
    }
}

/* Takes the options of a command that may have some. False after printing an error. */
Q_NOINLINE static bool take_options(struct call *call, enum level default_level)
{
    struct found found = {.own_count = call->arg_count};
    if (call->prefix == NULL) {
        found = find_trailing(call);
    }
    if (!(call->prefix == NULL ? check_list_end(call) : find_in_prefix(call, &found))) {
        return false;
    }
    call->arg_count = found.own_count;
    for (size_t id = 0; id < OPTION_COUNT; id++) {
        if (found.has[id] && !options[id].take(call, found.values[id])) {
            return false;
        }
    }
    if (!found.has[OPTION_LEVEL]) {
        take_default_level(call, default_level);
    }
    if (found.has[OPTION_MAX_STALE] && call->request.level != LEVEL_LOCAL) {
        return call_refuse(call, "MAXSTALE needs LEVEL local");
    }
    return true;
}

bool resp_options_take(struct call *call, enum level default_level)
{
    if (call->prefix != NULL || may_end_with_option(call)) {
        return take_options(call, default_level);
    }
    take_default_level(call, default_level);
    return true;
}

size_t resp_options_begin(const struct call *call)
{
    return may_end_with_option(call) ? find_trailing(call).own_count : call->arg_count;
}

/* ---- commands ---- */

/* Only reached when resp_options_resolve found nothing to unwrap. */
void answer_q_with(struct call *call)
{
    const size_t at = skip_prefix(call->args, call->arg_count);
    if (at >= call->arg_count) {
        resp_print_error_format(call->out, "ERR",
                                "Q.WITH needs a command after its options, as in Q.WITH LEVEL "
                                "local GET key");
        return;
    }
    const struct bytes name = call->args[at];
    resp_print_error_format(call->out, "ERR", "Q.WITH: '%.*s' takes no options", (int)name.size,
                            (const char *)name.data);
}

void answer_client_trailing_options(struct call *call)
{
    if (call->arg_count == 2) {
        resp_print_text(call->out, allows_trailing(call->resp) ? "on" : "off");
        return;
    }
    const bool is_on = bytes_equal_word(call->args[2], "ON");
    if (call->arg_count > 3 || !(is_on || bytes_equal_word(call->args[2], "OFF"))) {
        (void)call_syntax_error(call);
        return;
    }
    call->resp->trailing = is_on ? TRAILING_ON : TRAILING_OFF;
    resp_print_ok(call->out);
}
