/* Options behind a command: which level, how old, what it follows. */
#include "base/mark.h"
#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/request_id.h"
#include "front/request_level.h"
#include "front/resp_causal.h"
#include "front/resp_session.h"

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

/* Of a request that names none: the connection's or else its user's, where the keyspace has it, or
 * the keyspace's. What is queued for EXEC, and what WATCH reads, is as strict as a write, and those
 * are linearizable wherever they are. */
static void take_default_level(struct call *call)
{
    const enum op op = call->command->op;
    enum cluster_level own = resp_session_level(call->resp);
    if (own == 0 && call->resp->session->front->checks_access) {
        own = session_user_level(call->resp->session);
    }
    enum cluster_level level = call->keyspace->level;
    if (own != 0 && cluster_engine_serves(call->keyspace->engine, own)) {
        level = cluster_level_is_below(own, call->keyspace->floor) ? call->keyspace->floor : own;
    }
    const bool is_strict = call->keyspace->engine == CLUSTER_ENGINE_RAFT &&
                           (op_writes(op) || op == OP_VERSIONS || call->resp->transaction.is_open);
    if (level != CLUSTER_LEVEL_LINEARIZABLE && !is_strict) {
        call->request.level = request_level_of(level);
    }
}

/* ---- the others ---- */

static bool take_max_stale(struct call *call, struct bytes value)
{
    int64_t ms = 0;
    if (op_writes(call->command->op)) {
        resp_print_error_format(call->out, "ERR", "MAXSTALE is for reads");
        return false;
    }
    if (!bytes_to_int64(value, &ms) || ms <= 0) {
        resp_print_error_format(call->out, "ERR", "MAXSTALE must be a positive number of ms");
        return false;
    }
    call->request.max_stale_ms = (uint64_t)ms;
    return true;
}

static bool take_request_id(struct call *call, struct bytes value)
{
    if (!op_writes(call->command->op)) {
        resp_print_error_format(call->out, "ERR", "REQID is for writes");
        return false;
    }
    if (!request_id_is_sound(value)) {
        Q_MARK(FRONT_ID_REFUSED);
        resp_print_error_format(call->out, "ERR",
                                "REQID must be <unix ms>-<1 to 40 of A-Z a-z 0-9 _ ->");
        return false;
    }
    call->request.request_id = value;
    return true;
}

static bool is_level(struct bytes value)
{
    enum cluster_level level = 0;
    return cluster_level_parse(value, &level);
}

/* By its length: a token has a checksum of 8 bytes in it. */
static bool is_long(struct bytes value)
{
    return value.size >= 12;
}

static bool is_age(struct bytes value)
{
    int64_t ms = 0;
    return bytes_to_int64(value, &ms) && ms > 0;
}

/* One of them, a name and a value; each may come once. */
static const struct option {
    const char *name;
    bool (*take)(struct call *call, struct bytes value);
    bool (*is_sound)(struct bytes value);
    bool is_for_reads;
    bool is_for_writes;
} options[] = {
    {"LEVEL", take_level, is_level, true, true},
    {"MAXSTALE", take_max_stale, is_age, true, false},
    {"REQID", take_request_id, request_id_is_sound, false, true},
    {"AFTER", resp_causal_after, is_long, true, true},
};

#define OPTION_COUNT (sizeof options / sizeof options[0])

/* The option that the last two arguments are; OPTION_COUNT: they are none.
 *
 * A command of many arguments may end in data that looks like an option: HSET user LEVEL 5. There
 * it is one only in capital letters, where it makes sense, and with a value that it can have. */
static size_t find_option(const struct command *command, const struct bytes *args, size_t count)
{
    const bool is_strict = (command->flags & COMMAND_MANY) != 0;
    const struct bytes name = args[count - 2];
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const bool is_named = is_strict ? bytes_equal(name, bytes_of_text(options[i].name))
                                        : bytes_equal_word(name, options[i].name);
        if (is_named) {
            const bool fits =
                (op_writes(command->op) ? options[i].is_for_writes : options[i].is_for_reads) &&
                options[i].is_sound(args[count - 1]);
            return is_strict && !fits ? OPTION_COUNT : i;
        }
    }
    return OPTION_COUNT;
}

/* What a command has of its own, at least. */
static size_t needed_by(const struct command *command)
{
    return (size_t)(command->arity < 0 ? -command->arity : command->arity);
}

/* Elsewhere the word is an element or a member. */
static bool ends_with_meta(const struct command *command, const struct bytes *args, size_t count)
{
    const enum op op = command->op;
    const bool may_have_meta = op == OP_GET || op == OP_SET || op == OP_DEL || op == OP_INCRBY ||
                               (request_merges_as_set(op) && op != OP_SSCAN) || op == OP_HGETALL ||
                               op == OP_HDEL || request_is_about_siblings(op);
    /* Pairs and options leave an even count: only behind them is it no value. */
    const bool is_behind_pairs = op == OP_HSET && count % 2 == 1;
    if (!(may_have_meta || is_behind_pairs) || count <= needed_by(command)) {
        return false;
    }
    return (command->flags & COMMAND_MANY) != 0
               ? bytes_equal(args[count - 1], bytes_of_text("WITHMETA"))
               : bytes_equal_word(args[count - 1], "WITHMETA");
}

bool resp_options_take(struct call *call)
{
    const size_t needed = needed_by(call->command);
    bool has[OPTION_COUNT + 1] = {false};
    for (;;) {
        if (!call->wants_meta && ends_with_meta(call->command, call->args, call->arg_count)) {
            call->wants_meta = true;
            call->arg_count--;
            continue;
        }
        const size_t at = call->arg_count >= needed + 2
                              ? find_option(call->command, call->args, call->arg_count)
                              : OPTION_COUNT;
        if (at == OPTION_COUNT || has[at]) {
            break;
        }
        has[at] = true;
        if (!options[at].take(call, call->args[call->arg_count - 1])) {
            return false;
        }
        call->arg_count -= 2;
    }
    if (!has[0]) {
        take_default_level(call);
    }
    if (has[1] && call->request.level != LEVEL_LOCAL) {
        resp_print_error_format(call->out, "ERR", "MAXSTALE needs LEVEL local");
        return false;
    }
    return !call->wants_meta || resp_causal_may_have_meta(call);
}

size_t resp_options_begin(const struct command *command, const struct bytes *args, size_t count)
{
    const size_t needed = needed_by(command);
    bool is_option = command_takes_options(command);
    while (is_option) {
        const bool is_meta = ends_with_meta(command, args, count);
        is_option =
            is_meta || (count >= needed + 2 && find_option(command, args, count) < OPTION_COUNT);
        count -= is_meta ? 1 : is_option ? 2 : 0;
    }
    return count;
}
