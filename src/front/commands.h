/* How the RESP front serves the rows of the command table (db/commands.def).
 *
 * A command on data becomes a request for the node (db/parse.h), whose reply comes later. Any other
 * has a handler: `answer` prints its reply at once, from what the front itself knows, and `start`
 * begins one that needs several answers of the node.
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
    /* For commands on data: the selected keyspace, which is there. Borrowed. */
    const struct cluster_keyspace *keyspace;
    struct request request;
    bool wants_meta; /* WITHMETA. */
    bool has_stamp;  /* STAMP, whose value is in ... */
    struct write_copy copy;
    bool is_push; /* What it has printed is sent whatever CLIENT REPLY says. */
    reply_adapter_fn adapt;
};

/* NULL after printing an error to call->out. Its keyspace is there, if it has to do with one. */
typedef struct resp_task *(*start_fn)(struct call *call);

struct handler {
    void (*answer)(struct call *call);
    start_fn start;
};

/* By command id; all NULL for commands on data. */
extern const struct handler command_handlers[CMD_LIMIT];

/* What begins the command outside a transaction; NULL = it is not a task. Some operations are
 * requests only inside one. */
start_fn call_start(const struct call *call);

/* For such an operation: false after refusing its Q.WITH. */
bool call_has_no_options(struct call *call);

/* The arguments with the trailing options the command takes; the caller owns `out`. */
void command_print_syntax(const struct command *command, struct buf *out);

/* Writes docs/reference/commands.md. */
void commands_write_reference(struct buf *out);

#endif
