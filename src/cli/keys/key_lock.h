/* `quorate lock`: runs a command while it holds a lock, and gives it a fencing token.
 *
 * The lock is the key NAME with a TTL, and its value is unique for each attempt to take it. The
 * tokens come from the counter NAME:token. A token counts only after a renewal has shown that the
 * lock was still held when it was drawn, so each holder has a higher one than all before it. This
 * needs no scripts, which a cluster may forbid.
 */
#ifndef Q_CLI_KEYS_KEY_LOCK_H
#define Q_CLI_KEYS_KEY_LOCK_H

#include "cli/keys/key_request.h"

#define KEY_LOCK_TOKEN_VARIABLE "FENCING_TOKEN"

struct key_lock_terms {
    const char *name;
    const char *holder; /* The lock's value begins with this; NULL = the host's name. */
    uint64_t expires_ms;
    uint64_t wait_ms; /* UINT64_MAX = no limit. */
    char *const *argv;
    char *const *environment; /* The command gets it with the token. */
};

/* Returns the command's exit code; CLI_CONDITION_FAILED if the lock stayed taken; and
 * CLI_OUTCOME_UNKNOWN if it was lost while the command ran. The process must then exit. */
int key_lock_run(const struct cluster_client *client,
                 const char *keyspace,
                 const struct key_lock_terms *terms);

#endif
