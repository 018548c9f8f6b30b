/* The subcommands on named keys: `quorate get`, `put`, `append` and `delete`. */
#ifndef Q_CLI_KEYS_KEY_COMMANDS_H
#define Q_CLI_KEYS_KEY_COMMANDS_H

#include "cli/keys/key_request.h"

/* The optional conditions and expiry of `put`. */
struct key_command_terms {
    bool only_new;        /* The key must not exist. */
    bool only_there;      /* The key must exist. */
    const char *expected; /* The value that the key must have. NULL means any. */
    uint64_t expires_ms;  /* From now; 0 = never. */
};

/* Prints the value, followed by a newline only with CLI_TABLE. Returns CLI_KEY_NOT_FOUND if the key
 * does not exist. */
enum cli_exit key_command_get(const struct key_command *verb, struct bytes key);
/* Returns CLI_CONDITION_FAILED if a condition in `terms` does not hold. */
enum cli_exit key_command_put(const struct key_command *verb,
                              struct bytes key,
                              struct bytes value,
                              const struct key_command_terms *terms);
enum cli_exit key_command_append(const struct key_command *verb,
                                 struct bytes key,
                                 struct bytes value);
/* Returns CLI_KEY_NOT_FOUND if none of the keys existed. */
enum cli_exit key_command_delete(const struct key_command *verb,
                                 const char *const *keys,
                                 size_t count);

#endif
