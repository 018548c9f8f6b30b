/* The command table (db/commands.def) as data: names, arities, flags, keys and documentation.
 *
 * It holds no functions, so that libquorate can link it. db/parse.c and front/commands.c attach
 * theirs by including the same rows.
 */
#ifndef Q_DB_COMMAND_H
#define Q_DB_COMMAND_H

#include "db/op.h"

#define COMMAND_NAME_MAX 24

/* The index of each row in command_rows. Not stable between builds. */
enum command_id {
#define COMMAND(id, ...) CMD_##id,
#define ENCODED(id, ...) CMD_##id,
#define SERVER(id, ...)  CMD_##id,
#define PARENT(id, ...)  CMD_##id,
/* CMD_FIRST_SUBCOMMAND is the index of the next row. CMD_LAST_COMMAND sets the enum's counter back
 * by one, so that the marker uses up no index. */
#define END_OF_COMMANDS CMD_FIRST_SUBCOMMAND, CMD_LAST_COMMAND = CMD_FIRST_SUBCOMMAND - 1,
#include "db/commands.def"
    CMD_LIMIT
};

struct command {
    enum command_id id;
    int arity; /* As in Redis: counts the name; negative = at least. Excludes trailing options. */
    const char *name; /* Lower case. */
    uint64_t flags;
    struct key_spec keys;
    enum op op;          /* OP_NOTHING = the front end serves the command. */
    const char *group;   /* As Redis' groups: connection, server, generic, string, list ... */
    const char *summary; /* One sentence. */
    const char *arguments;
    const struct command *subcommands;
    size_t subcommand_count;
};

/* Indexed by enum command_id. */
extern const struct command command_rows[CMD_LIMIT];

/* Returns the top-level commands, sorted by group and name, and their number in *out_count. */
const struct command *commands_all(size_t *out_count);
/* Ignores case. */
bool command_has_name(const struct command *command, struct bytes name);
/* Ignores case. NULL when there is none. */
const struct command *commands_find(struct bytes name);
const struct command *commands_find_sub(const struct command *command, struct bytes name);
/* Looks up a command line; args[0] is the name. Returns the subcommand if the line names one that
 * operates on data, else the top-level command, or NULL. */
const struct command *commands_find_line(const struct bytes *args, size_t arg_count);
/* True when an argument count (with the name, without trailing options) fits. */
bool command_arity_fits(const struct command *command, size_t arg_count);
/* True for commands that become one request, and so take LEVEL and the other options. */
bool command_takes_options(const struct command *command);
/* True when the options may also follow the arguments, instead of a Q.WITH prefix. */
bool command_takes_trailing_options(const struct command *command);
/* Calls key_spec_each on a command line whose args[0] is the command's name. */
bool command_each_key(const struct command *command,
                      const struct bytes *args,
                      size_t arg_count,
                      key_visit_fn visit,
                      void *context);
size_t command_key_count(const struct command *command, const struct bytes *args, size_t arg_count);

#endif
