/* One thing done to one key, for scripts and for people in a hurry: `quorate get`, `put`, `append`,
 * `delete` and `scan`.
 *
 * A write carries an id (REQID), so that it can be repeated when the connection breaks and still
 * happens once. Leaderless keyspaces have no ids: there a write whose answer is lost is in doubt,
 * for a node that was paused could carry out the first one after a later write, and undo that. */
#ifndef Q_CLI_ADMIN_KEY_COMMANDS_H
#define Q_CLI_ADMIN_KEY_COMMANDS_H

#include "base/bytes.h"
#include "cli/text/output.h"

#include <stdbool.h>
#include <stdint.h>

struct locator;

struct key_command {
    const char *command;     /* "get": begins every message. */
    const char *level;       /* Empty: the keyspace's. */
    const char *keyspace;    /* Its name or number. */
    struct locator *locator; /* Borrowed. */
    int timeout_ms;          /* Of all of it; for scan, of each answer. */
    enum cli_output output;
    FILE *out;
    FILE *errors;
};

/* What `put` may ask for besides. */
struct key_command_terms {
    bool only_new;        /* There must be no such key, */
    bool only_there;      /* ... or there must, */
    const char *expected; /* ... with this value; NULL: whatever it is. */
    uint64_t expires_ms;  /* From now; 0 = never. */
};

/* The value and a newline; with CLI_PLAIN nothing but its bytes. CLI_KEY_NOT_FOUND. */
enum cli_exit key_command_get(const struct key_command *verb, struct bytes key);
/* CLI_CONDITION_FAILED: the terms were not met. */
enum cli_exit key_command_put(const struct key_command *verb,
                              struct bytes key,
                              struct bytes value,
                              const struct key_command_terms *terms);
enum cli_exit key_command_append(const struct key_command *verb,
                                 struct bytes key,
                                 struct bytes value);
/* CLI_KEY_NOT_FOUND when there was none of them. */
enum cli_exit key_command_delete(const struct key_command *verb,
                                 const char *const *keys,
                                 size_t count);
/* All keys that begin with `prefix`, one a line; what is written meanwhile may be left out. */
enum cli_exit key_command_scan(const struct key_command *verb, struct bytes prefix);

#endif
