/* Decides which Redis commands may be sent over HTTP as JSON (commands.h).
 *
 * Their session ends with the request, so nothing may wait for another client, or set or read the
 * state of a connection. Permissions are not checked here: the session does that.
 */
#ifndef Q_FRONT_HTTP_KEYS_COMMAND_FILTER_H
#define Q_FRONT_HTTP_KEYS_COMMAND_FILTER_H

#include <jansson.h>
#include <stdbool.h>

struct command;

struct command_verdict {
    const char *refusal; /* Static reason; NULL = the command is allowed. */
    /* The command's row in the table, if it is a command on data without its own Q.WITH; else
     * NULL. */
    const struct command *on_data;
};

/* `line` is any JSON value. Without `allows_server` only commands on data pass. */
struct command_verdict command_filter_check(const json_t *line, bool allows_server);

#endif
