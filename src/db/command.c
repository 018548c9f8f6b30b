#include "db/command.h"

#include "base/inline.h"
#include "base/limits.h"
#include "db/command_options.h"

/* The short names in commands.def and ops.def. */
#define READ       COMMAND_READONLY
#define WRITE      COMMAND_WRITE
#define FAST       COMMAND_FAST
#define ADMIN      COMMAND_ADMIN
#define NOW        COMMAND_NOT_QUEUED
#define LATE       COMMAND_LATE
#define SUBSCRIBED COMMAND_SUBSCRIBED
#define NO_AUTH    COMMAND_NO_AUTH
#define SINCE_0_2  COMMAND_SINCE(CLUSTER_VERSION_2)
#define SINCE_0_3  COMMAND_SINCE(CLUSTER_VERSION_3)
#define SINCE_0_4  COMMAND_SINCE(CLUSTER_VERSION_4)
#define SINCE_0_5  COMMAND_SINCE(CLUSTER_VERSION_5)
#define SINCE_0_6  COMMAND_SINCE(CLUSTER_VERSION_6)
#define SINCE_0_7  COMMAND_SINCE(CLUSTER_VERSION_7)
#define SINCE_0_8  COMMAND_SINCE(CLUSTER_VERSION_8)
#define SESSION    COMMAND_SESSION
#define RANDOM     COMMAND_RANDOM
#define SPLITS     COMMAND_SPLITS
#define NO_MULTI   COMMAND_NO_MULTI
#define TRAILING   COMMAND_TRAILING
#define DATA_LIST  COMMAND_DATA_LIST
#define BLOCKING   COMMAND_BLOCKING
#define NO_SCRIPT  COMMAND_NO_SCRIPT
#define DANGEROUS  COMMAND_DANGEROUS
#define FREES      COMMAND_FREES
#define ALLOWS_OOM COMMAND_ALLOWS_OOM
#define OF_SHARD   COMMAND_OF_SHARD
#define OF_SLOT    COMMAND_OF_SLOT
#define COUNTS     COMMAND_COUNTS
#define POLLS      COMMAND_POLLS
#define UNORDERED  COMMAND_UNORDERED
#define UPKEEP     COMMAND_UPKEEP
#define MOVES_KEYS COMMAND_MOVES_KEYS
#define NO_KEYS    (0, 0, 0)
#define ONE_KEY    (1, 1, 1)
#define ALL_KEYS   (1, -1, 1)
#define PAIRS      (1, -1, 2)
#define MANY       REQUEST_ARGS_MAX

#define COUNTED_KEYS(at)     (0, 0, 0, KEY_SEARCH_COUNTED, at)
#define KEY_AND_COUNTED_KEYS (1, 1, 1, KEY_SEARCH_COUNTED, 2)
#define COUNTED_PAIRS        (0, 0, 0, KEY_SEARCH_PAIRS, 1)
#define GEO_STORE_KEYS(at)   (1, 1, 1, KEY_SEARCH_GEO_STORE, at)
#define STREAM_KEYS          (0, 0, 0, KEY_SEARCH_STREAMS)
#define SORT_KEYS            (1, 1, 1, KEY_SEARCH_STORE)

#define UNWRAP(...) __VA_ARGS__

const struct op_info op_infos[OP_LIMIT] = {
#define OP(id, number, flags, least, most, keys, function, event)                                  \
    [number] = {#id, flags, {.first = UNWRAP keys}, least, most, event},
#include "db/ops.def"
};

const struct command command_rows[CMD_LIMIT] = {
#define COMMAND(id, name, arity, flags, keys, group, syntax, summary, number, function)            \
    {CMD_##id, arity,  name, flags, {.first = UNWRAP keys}, (enum op)(number), group,              \
     summary,  syntax, NULL, 0},
#define ENCODED(id, name, arity, flags, keys, group, syntax, summary, op, ...)                     \
    {CMD_##id, arity, name, flags, {.first = UNWRAP keys}, op, group, summary, syntax, NULL, 0},
#define SERVER(id, name, arity, flags, group, syntax, summary, how, function)                      \
    {CMD_##id, arity, name, flags, {0}, OP_NOTHING, group, summary, syntax, NULL, 0},
#define PARENT(id, name, arity, flags, group, summary, first, last)                                \
    {CMD_##id,                                                                                     \
     arity,                                                                                        \
     name,                                                                                         \
     flags,                                                                                        \
     {0},                                                                                          \
     OP_NOTHING,                                                                                   \
     group,                                                                                        \
     summary,                                                                                      \
     "",                                                                                           \
     &command_rows[CMD_##first],                                                                   \
     CMD_##last - CMD_##first + 1},
#include "db/commands.def"
};

const struct command *commands_all(size_t *out_count)
{
    *out_count = CMD_FIRST_SUBCOMMAND;
    return command_rows;
}

bool command_has_name(const struct command *command, struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t c = name.data[i];
        const int lower = c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
        if (lower != (uint8_t)command->name[i] || lower == 0) {
            return false;
        }
    }
    return command->name[name.size] == '\0';
}

/* A one-byte hash of a command's name, from its length and its first and last letters. It ignores
 * case, and few names collide. */
#define SIGNATURE(name, size)                                                                      \
    ((uint8_t)((size_t)(size)*73 + ((size_t)(name)[0] & 0x1f) * 11 +                               \
               ((size_t)(name)[(size)-1] & 0x1f)))

Q_NOINLINE const struct command *commands_find(struct bytes name)
{
    static const uint8_t signatures[CMD_LIMIT] = {
#define COMMAND(id, name, ...) SIGNATURE(name, sizeof(name) - 1),
#define ENCODED                COMMAND
#define SERVER                 COMMAND
#define PARENT                 COMMAND
#include "db/commands.def"
    };
    const uint8_t wanted = name.size > 0 ? SIGNATURE(name.data, name.size) : 0;
    const uint8_t *end = signatures + CMD_FIRST_SUBCOMMAND;
    for (const uint8_t *at = memchr(signatures, wanted, CMD_FIRST_SUBCOMMAND); at != NULL;
         at = memchr(at + 1, wanted, (size_t)(end - at - 1))) {
        if (command_has_name(&command_rows[at - signatures], name)) {
            return &command_rows[at - signatures];
        }
    }
    return NULL;
}

Q_NOINLINE const struct command *commands_find_sub(const struct command *command, struct bytes name)
{
    for (size_t i = 0; i < command->subcommand_count; i++) {
        if (command_has_name(&command->subcommands[i], name)) {
            return &command->subcommands[i];
        }
    }
    return NULL;
}

const struct command *commands_find_line(const struct bytes *args, size_t arg_count)
{
    const struct command *command = commands_find(args[0]);
    const struct command *sub =
        command != NULL && arg_count > 1 ? commands_find_sub(command, args[1]) : NULL;
    return sub != NULL && command_takes_options(sub) ? sub : command;
}

bool command_arity_fits(const struct command *command, size_t arg_count)
{
    return command->arity >= 0 ? arg_count == (size_t)command->arity
                               : arg_count >= (size_t)-command->arity;
}

bool command_takes_options(const struct command *command)
{
    return command->op != OP_NOTHING;
}

bool command_takes_trailing_options(const struct command *command)
{
    /* ZRANK and ZREVRANK had a fixed arity in release 0.2.0, and so accepted trailing options
     * there. */
    const bool was_fixed = command->id == CMD_ZRANK || command->id == CMD_ZREVRANK;
    return command_accepts_options(command) &&
           (command->arity > 0 || (command->flags & COMMAND_TRAILING) != 0 || was_fixed);
}

bool command_each_key(const struct command *command,
                      const struct bytes *args,
                      size_t arg_count,
                      key_visit_fn visit,
                      void *context)
{
    return key_spec_each(&command->keys, args + 1, arg_count - 1, visit, context);
}

static bool count_key(void *context, struct bytes key)
{
    (void)key;
    size_t *count = context;
    (*count)++;
    return true;
}

size_t command_key_count(const struct command *command, const struct bytes *args, size_t arg_count)
{
    size_t count = 0;
    (void)command_each_key(command, args, arg_count, count_key, &count);
    return count;
}
