#include "db/command.h"

#include "base/limits.h"

/* The short names in commands.def and ops.def. */
#define READ       COMMAND_READONLY
#define WRITE      COMMAND_WRITE
#define FAST       COMMAND_FAST
#define ADMIN      COMMAND_ADMIN
#define NOW        COMMAND_NOT_QUEUED
#define LATE       COMMAND_LATE
#define SUBSCRIBED COMMAND_SUBSCRIBED
#define NO_AUTH    COMMAND_NO_AUTH
#define SINCE_0_2  COMMAND_SINCE_0_2
#define SESSION    COMMAND_SESSION
#define RANDOM     COMMAND_RANDOM
#define SPLITS     COMMAND_SPLITS
#define NO_MULTI   COMMAND_NO_MULTI
#define TRAILING   COMMAND_TRAILING
#define GUESSES    (COMMAND_TRAILING | COMMAND_GUESSES)
#define BLOCKING   COMMAND_BLOCKING
#define NO_SCRIPT  COMMAND_NO_SCRIPT
#define DANGEROUS  COMMAND_DANGEROUS
#define FREES      COMMAND_FREES
#define NO_KEYS    (0, 0, 0)
#define ONE_KEY    (1, 1, 1)
#define ALL_KEYS   (1, -1, 1)
#define PAIRS      (1, -1, 2)
#define MANY       REQUEST_ARGS_MAX

#define COUNTED_KEYS(at)     (0, 0, 0, KEY_SEARCH_COUNTED, at)
#define KEY_AND_COUNTED_KEYS (1, 1, 1, KEY_SEARCH_COUNTED, 2)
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
    {CMD_##id, name,   arity, flags, {.first = UNWRAP keys}, (enum op)(number), group,             \
     summary,  syntax, NULL,  0},
#define ENCODED(id, name, arity, flags, keys, group, syntax, summary, op, ...)                     \
    {CMD_##id, name, arity, flags, {.first = UNWRAP keys}, op, group, summary, syntax, NULL, 0},
#define SERVER(id, name, arity, flags, group, syntax, summary, how, function)                      \
    {CMD_##id, name, arity, flags, {0}, OP_NOTHING, group, summary, syntax, NULL, 0},
#define PARENT(id, name, arity, flags, group, summary, first, last)                                \
    {CMD_##id,                                                                                     \
     name,                                                                                         \
     arity,                                                                                        \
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

/* Compares a name of any case with a lower-case one: <0, 0, >0. */
static int compare_name(struct bytes name, const char *lower)
{
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t c = name.data[i];
        const int given = c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
        const int wanted = (uint8_t)lower[i];
        if (given != wanted || wanted == 0) {
            return wanted == 0 ? 1 : given - wanted;
        }
    }
    return lower[name.size] == '\0' ? 0 : -1;
}

static const struct command *find_between(size_t low, size_t high, struct bytes name)
{
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = compare_name(name, command_rows[middle].name);
        if (order == 0) {
            return &command_rows[middle];
        }
        if (order > 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

const struct command *commands_find(struct bytes name)
{
    static const uint16_t starts[] = {
#define GROUP(id) CMD_GROUP_##id,
#include "db/commands.def"
    };
    const struct command *found = NULL;
    for (size_t i = 0; found == NULL && starts[i] < CMD_GROUP_END; i++) {
        found = find_between(starts[i], starts[i + 1], name);
    }
    return found;
}

const struct command *commands_find_sub(const struct command *command, struct bytes name)
{
    for (size_t i = 0; i < command->subcommand_count; i++) {
        if (compare_name(name, command->subcommands[i].name) == 0) {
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
    return command_takes_options(command) && command->id != CMD_PUBLISH &&
           command->id != CMD_SPUBLISH &&
           (command->arity > 0 || (command->flags & COMMAND_TRAILING) != 0);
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
