/* The subcommands that read and write keys: `quorate get`, `put`, `append`, `delete` and `scan`.
 *
 * A write carries a request id (REQID), so it can be retried after a broken connection and still
 * takes effect once. Leaderless keyspaces have no request ids. There a write whose reply is lost is
 * not retried and its outcome is reported as unknown, because a paused node could carry out the
 * first attempt after a later write and so undo that write.
 */
#ifndef Q_CLI_ADMIN_KEY_COMMANDS_H
#define Q_CLI_ADMIN_KEY_COMMANDS_H

#include "base/bytes.h"
#include "cli/connect/cluster_client.h"

#include <stdbool.h>
#include <stdint.h>

struct key_command {
    const struct cluster_client
        *client;          /* Its timeout limits the whole command; for scan, each reply. */
    const char *level;    /* Consistency level. Empty means the keyspace's default. */
    const char *keyspace; /* The keyspace's name or number. */
};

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
/* Prints all keys that begin with `prefix`, one per line. Keys written during the scan may be
 * missed. */
enum cli_exit key_command_scan(const struct key_command *verb, struct bytes prefix);

#endif
