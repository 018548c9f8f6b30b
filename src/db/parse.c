#include "db/parse.h"

#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "db/machine/machine_private.h"
#include "db/text/timeout.h"
#include "db/types/encodings.h"

/* How the command line of an ENCODED row becomes its operation. The words after the name are the
 * arguments, except for those at `a_at` and `b_at`. */
struct encoding {
    uint32_t flags;
    int64_t a;
    size_t a_at; /* The position of an integer that goes into `a`; 0 = none. */
    size_t b_at;
    bool (*parse)(struct parse *parse); /* Parses the remaining arguments; may be NULL. */
    reply_adapter_fn adapt;
};

#define PLAIN .parse = NULL

static const struct encoding encodings[CMD_LIMIT] = {
#define ENCODED(id, name, arity, flags, keys, group, syntax, summary, op, ...)                     \
    [CMD_##id] = {__VA_ARGS__},
#include "db/commands.def"
};

/* Moves the words at `a_at` and `b_at` out of the arguments, into the request's numbers. */
Q_NOINLINE static bool take_integers(struct parse *parse, const struct encoding *encoding)
{
    struct request *request = parse->request;
    size_t kept = encoding->a_at;
    for (size_t i = encoding->a_at; i < parse->arg_count; i++) {
        if (i != encoding->a_at && i != encoding->b_at) {
            parse->args[kept++] = parse->args[i];
        } else if (!parse_integer(parse->args[i], i == encoding->a_at ? &request->a : &request->b,
                                  parse->error)) {
            return false;
        }
    }
    request->arg_count -= parse->arg_count - kept;
    return true;
}

static bool encode_request(struct parse *parse)
{
    const struct encoding *encoding = &encodings[parse->command->id];
    struct request *request = parse->request;
    if (parse->command->id >= CMD_FIRST_SUBCOMMAND) {
        request->args++;
        request->arg_count--;
    }
    request->flags = encoding->flags;
    request->a = encoding->a;
    parse->adapt = encoding->adapt;
    return (encoding->a_at == 0 || take_integers(parse, encoding)) &&
           (encoding->parse == NULL || encoding->parse(parse));
}

static int refuse_read(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    (void)engine;
    (void)key;
    (void)out_value;
    return Q_EAGAIN;
}

/* Checks the arguments by running the command's function on a state machine that fails every read.
 * An error that the function replies before it reads its first key is about the arguments, and
 * would be the same on any state. */
Q_NOINLINE static bool check_arguments(struct parse *parse)
{
    static const struct engine_ops no_rows = {.get = refuse_read};
    struct engine engine = {.ops = &no_rows};
    struct machine machine = {
        .engine = &engine, .follows_version_3 = true, .follows_version_4 = true};
    struct buf reply = {0};
    if (parse->request->arg_count > 0) {
        /* Avoids hashing the key. */
        machine.placed = (struct placed_key){parse->request->args[0], 1};
    }
    const int err = machine_operate(&machine, parse->request, &reply);
    const bool is_refused = err == Q_OK && reply_error_text(buf_bytes(&reply)).size > 0;
    if (is_refused) {
        buf_append(parse->error, buf_bytes(&reply));
    }
    buf_deinit(&reply);
    /* These two are the only allocations that a command can make in the machine, and few commands
     * make them before their first read. */
    if (machine.overlay.blocks != NULL || machine.value.data != NULL) {
        machine_deinit(&machine);
    }
    return !is_refused;
}

static bool writes_bitmap(enum command_id id)
{
    return id == CMD_SETBIT || id == CMD_BITFIELD || id == CMD_BITOP || id == CMD_Q_BITRESTORE;
}

static bool sees_released_entries(enum command_id id)
{
    return id == CMD_XCLAIM || id == CMD_XAUTOCLAIM || id == CMD_XPENDING || id == CMD_DUMP ||
           (id >= CMD_XINFO_CONSUMERS && id <= CMD_XINFO_STREAM);
}

bool command_parse(struct parse *parse)
{
    const struct command *command = parse->command;
    Q_CHECK(command_takes_options(command) && command_arity_fits(command, parse->arg_count));
    struct request *request = parse->request;
    request->op = command->op;
    request->parsed_at_version = parse->cluster_version;
    request->args = parse->args + 1;
    request->arg_count = parse->arg_count - 1;
    if ((command->flags & COMMAND_RANDOM) != 0) {
        request->b = (int64_t)(parse->seed >> 1);
    }
    if (command->op < OP_FIRST_COMMAND) {
        return encode_request(parse);
    }
    if (command->id == CMD_RESTORE_DUMP) {
        request->a = (int64_t)parse->value_size_max;
    } else if (command->id == CMD_XINFO_CONSUMERS || command->id == CMD_XINFO_STREAM) {
        request->a = parse->has_newer_replies;
    } else if (writes_bitmap(command->id)) {
        request->a = parse->bitmap_size_max;
    }
    if (sees_released_entries(command->id)) {
        request->b = STREAM_KNOWS_RELEASED;
    }
    return (command->id != CMD_COPY || parse_copy(parse)) &&
           ((command->id != CMD_SORT && command->id != CMD_SORT_RO) || parse_sort(parse)) &&
           (parse->is_run_at_once || !key_spec_has_keys(&command->keys) || check_arguments(parse));
}

bool command_word_is_value(const struct command *command, size_t place)
{
    return command->id != CMD_RESTORE_DUMP || place != 3;
}

bool command_adds_data(const struct command *command)
{
    return op_adds_data(command->op) &&
           !op_has(command->op, COMMAND_ALLOWS_OOM | COMMAND_MAY_HAVE_SCRIPT);
}

uint32_t command_request_flags(const struct command *command)
{
    return encodings[command->id].flags;
}

bool parse_integer(struct bytes text, int64_t *out_value, struct buf *error)
{
    return bytes_to_int64(text, out_value) ||
           parse_refuse(error, "value is not an integer or out of range");
}

bool parse_count(struct bytes text, const char *refusal, int64_t *out_value, struct buf *error)
{
    return (bytes_to_int64(text, out_value) && *out_value >= 0) || parse_refuse(error, refusal);
}

bool parse_multi_pop(const struct request *request,
                     const char *front,
                     const char *back,
                     struct multi_pop *out_pop,
                     struct buf *error)
{
    const bool has_timeout = op_has(request->op, COMMAND_BLOCKING);
    const struct bytes *words = request->args + has_timeout;
    const size_t word_count = request->arg_count - has_timeout;
    int64_t key_count = 0;
    if (!bytes_to_int64(words[0], &key_count) || key_count < 1) {
        return parse_refuse(error, "numkeys should be greater than 0");
    }
    if ((uint64_t)key_count >= word_count - 1) {
        return parse_syntax_error(error);
    }
    const struct bytes *rest = words + 1 + key_count;
    const size_t left = word_count - 1 - (size_t)key_count;
    *out_pop = (struct multi_pop){words + 1, (size_t)key_count, 1, bytes_equal_word(rest[0], back)};
    if (!out_pop->is_from_back && !bytes_equal_word(rest[0], front)) {
        return parse_syntax_error(error);
    }
    const bool has_count = left >= 3 && bytes_equal_word(rest[1], "COUNT");
    if (has_count && (!bytes_to_int64(rest[2], &out_pop->count) || out_pop->count < 1)) {
        return parse_refuse(error, "count should be greater than 0");
    }
    uint64_t timeout_ms = 0;
    return (left == (has_count ? 3 : 1) || parse_syntax_error(error)) &&
           (!has_timeout || parse_timeout(request->args[0], &timeout_ms, error));
}

bool parse_needs_version(const struct request *request,
                         uint16_t version,
                         const char *option,
                         struct buf *error)
{
    if (request->parsed_at_version == 0 || request->parsed_at_version >= version) {
        return true;
    }
    reply_error(error, "ERR", "%s needs cluster version %u: run `quorate upgrade finalize` first",
                option, (unsigned)version);
    return false;
}

bool parse_refuse(struct buf *error, const char *text)
{
    reply_error(error, "ERR", "%s", text);
    return false;
}

bool parse_syntax_error(struct buf *error)
{
    return parse_refuse(error, "syntax error");
}
