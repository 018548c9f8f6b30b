/* The command table: everything the RESP front knows about a command, as data.
 *
 * One table drives dispatch (arity, keys, limits), COMMAND and COMMAND DOCS, and the reference page
 * docs/reference/commands.md; a command that is not in it does not exist. Rows are sorted by name.
 *
 * A command is served in one of two ways. `answer` prints its reply at once, from what the front
 * itself knows. `prepare` fills a struct request for the node, whose reply comes later. Commands
 * with subcommands (CLIENT, CONFIG, COMMAND) have a table of their own.
 */
#ifndef Q_FRONT_COMMANDS_H
#define Q_FRONT_COMMANDS_H

#include "base/os/buf.h"
#include "db/request.h"
#include "front/resp_print.h"

#define COMMAND_NAME_MAX 24

enum command_flag {
    COMMAND_WRITE = 1 << 0,
    COMMAND_READONLY = 1 << 1,
    COMMAND_FAST = 1 << 2,       /* Work does not grow with the value. */
    COMMAND_ADMIN = 1 << 3,      /* About the server, not about data. */
    COMMAND_NOT_QUEUED = 1 << 4, /* Served at once even between MULTI and EXEC. */
    COMMAND_LATE = 1 << 5,       /* Answered when everything before it is. */
    /* With COMMAND_TRAILING: takes any number of keys, elements or pairs, and guesses whether the
     * last ones are options (resp_options.c). */
    COMMAND_GUESSES = 1 << 6,
    COMMAND_SUBSCRIBED = 1 << 7, /* Possible in RESP2 while messages are subscribed to. */
    COMMAND_NO_AUTH = 1 << 8,    /* For anybody, also before a login. */
    /* Accepts trailing options although its arity is variable. Only for commands of 0.1.0: newer
     * ones take options through Q.WITH. */
    COMMAND_TRAILING = 1 << 9,
    COMMAND_SINCE_0_2 = 1 << 10 /* Not in 0.1.0. */
};

struct call;
struct resp_errand;

struct command {
    const char *name; /* Lower case. */
    int arity;        /* As Redis: with the name; negative = at least. Without trailing options. */
    unsigned flags;
    /* Positions of keys: first, last (negative from the end), step; all 0 without keys. */
    int first_key;
    int last_key;
    int key_step;
    enum op op;          /* With `prepare`. */
    const char *group;   /* As Redis' groups: connection, server, generic, string, list, hash,
                          * set, cluster. */
    const char *summary; /* One sentence. */
    const char *arguments;
    void (*answer)(struct call *call);
    bool (*prepare)(struct call *call); /* False: it printed an error to call->out. */
    /* Begins what takes more than one answer of the node; NULL after printing an error to
     * call->out. Its keyspace is there. */
    struct resp_errand *(*start)(struct call *call);
    const struct command *subcommands; /* Beside them `answer` serves the bare command. */
    size_t subcommand_count;
};

struct resp_session;

/* One command being served. Lives on the stack while it is. */
struct call {
    struct resp_session *resp;
    const struct command *command;
    const struct command *parent; /* Of a subcommand; else NULL. */
    struct bytes *args; /* args[0] is the name (for subcommands: args[1] theirs). Borrowed. */
    size_t arg_count;   /* Without trailing options. */
    const struct bytes *prefix; /* The options of Q.WITH; NULL without Q.WITH. Borrowed. */
    size_t prefix_count;
    struct buf *out; /* Where `answer`, or an error, is printed. */
    int protocol;    /* RESP2 or RESP3. */
    /* For `prepare`: the selected keyspace, which is there. Borrowed. */
    const struct cluster_keyspace *keyspace;
    /* For `prepare` to fill; op, keyspace and what options say are already there. */
    struct request request;
    bool wants_meta; /* WITHMETA. */
    enum reply_shape shape;
};

/* The version of Quorate that a command came with, unless a flag names a later one. */
#define COMMANDS_SINCE "0.1.0"

/* The table itself (command_rows.c). */
extern const struct command command_rows[];
extern const size_t command_row_count;

/* All commands, sorted by name; *out_count of them. */
const struct command *commands_all(size_t *out_count);
/* Ignores case. NULL when there is none. */
const struct command *commands_find(struct bytes name);
const struct command *commands_find_sub(const struct command *command, struct bytes name);
/* True when an argument count (with the name, without trailing options) fits. */
bool command_arity_fits(const struct command *command, size_t arg_count);
/* True for commands that read or write keys by way of the node and take options. */
bool command_takes_options(const struct command *command);
/* True when the options may also follow the arguments, instead of a Q.WITH prefix. */
bool command_takes_trailing_options(const struct command *command);
/* The arguments with the trailing options the command takes; the caller owns `out`. */
void command_print_syntax(const struct command *command, struct buf *out);

/* Calls `visit` with the position of each key of a command line. */
typedef void (*command_key_fn)(void *context, size_t position);
void command_each_key(const struct command *command,
                      size_t arg_count,
                      command_key_fn visit,
                      void *context);

/* Writes docs/reference/commands.md. */
void commands_write_reference(struct buf *out);

#endif
