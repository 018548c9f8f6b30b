/* Tells which command lines accept request options (LEVEL, REQID and the others).
 *
 * Outside a transaction, the front end serves a few data commands in several keyspaces or steps, or
 * without a shard, and refuses options for them. Code that adds options on its caller's behalf
 * checks here first. libquorate links this file.
 */
#ifndef Q_DB_COMMAND_OPTIONS_H
#define Q_DB_COMMAND_OPTIONS_H

#include "db/command.h"

/* The database that a MOVE or COPY writes to. */
struct destination {
    bool is_named; /* False also for a malformed line, and for any other command. */
    int64_t database;
};

/* `args` are the words after the name. A word need only stay valid until the next one is read. */
struct destination command_destination(const struct command *command, const struct key_words *args);

/* Whether the command accepts options with at least some arguments. */
static inline bool command_accepts_options(const struct command *command)
{
    const enum command_id id = command->id;
    return command_takes_options(command) && id != CMD_FLUSHDB && id != CMD_MOVE &&
           id != CMD_PUBLISH && id != CMD_SPUBLISH;
}

/* Whether a command line with this destination accepts options, on a connection that has selected
 * `database`. */
bool command_line_accepts_options(const struct command *command,
                                  const struct destination *destination,
                                  int64_t database);

#endif
