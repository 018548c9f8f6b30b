/* Connects the rows of the command table (db/commands.def) to the RESP front end's handlers.
 *
 * A command on data becomes a request to the node (db/parse.h), whose reply comes later. Any other
 * command has a handler: `answer` prints the reply at once from the front end's own state, and
 * `start` begins a task that needs several replies from the node.
 */
#ifndef Q_FRONT_COMMANDS_H
#define Q_FRONT_COMMANDS_H

#include "base/os/buf.h"
#include "db/command.h"
#include "db/request.h"
#include "front/resp/print.h"
#include "node/leaderless/rounds/write_copy.h"

struct resp_task;
struct resp_session;

/* One command being served. It lives on the stack. */
struct call {
    struct resp_session *resp;
    const struct command *command;
    const struct command *parent; /* The parent command of a subcommand; else NULL. */
    struct bytes *args; /* args[0] is the command's name, and args[1] a subcommand's. Borrowed. */
    size_t arg_count;   /* Without trailing options. */
    const struct bytes *prefix; /* The options of Q.WITH; NULL without Q.WITH. Borrowed. */
    size_t prefix_count;
    struct buf *out; /* Where `answer`, or an error, is printed. */
    int protocol;    /* RESP2 or RESP3. */
    /* For commands on data: the selected keyspace, which exists. Borrowed. */
    const struct cluster_keyspace *keyspace;
    struct request request;
    keyspace_id destination; /* As in struct node_request. */
    bool wants_meta;         /* The option WITHMETA was given. */
    bool has_stamp;          /* The option STAMP was given; its value is in `copy`. */
    struct write_copy copy;
    bool is_push; /* The output is sent even under CLIENT REPLY OFF or SKIP. */
    reply_adapter_fn adapt;
};

/* Creates a task, or returns NULL after printing an error to call->out. If the command uses a
 * keyspace, that keyspace exists. */
typedef struct resp_task *(*start_fn)(struct call *call);

struct handler {
    void (*answer)(struct call *call);
    start_fn start;
};

/* By command id; all NULL for commands on data. */
extern const struct handler command_handlers[CMD_LIMIT];

/* Returns the function that starts the command as a task outside a transaction, or NULL if it is
 * not a task. Some commands are tasks outside a transaction and plain requests inside one. */
start_fn call_start(const struct call *call);

/* For a command that runs as a task: returns false, after printing an error, if it has a Q.WITH
 * prefix. */
bool call_has_no_options(struct call *call);

/* Appends the syntax of the command's arguments and trailing options to `out`. */
void command_print_syntax(const struct command *command, struct buf *out);

/* Writes docs/reference/commands.md. */
void commands_write_reference(struct buf *out);

#endif
