/* The client through which `quorate import redis --follow` sends commands to its target cluster.
 * The commands must be safe to repeat, and may go to any node. */
#ifndef Q_CLI_FOLLOW_TARGET_H
#define Q_CLI_FOLLOW_TARGET_H

#include "cli/connect/cluster_client.h"
#include "cli/connect/cluster_session.h"

#define TARGET_ERROR_SIZE 1200

struct target {
    const struct cluster_client *client; /* Borrowed. */
    struct cluster_session first;        /* The session for the keyspace named by --keyspace. */
    /* Called between retries while the cluster is unavailable; `error` says why. May block briefly.
     * If NULL, commands fail after client->timeout_ms; otherwise they are retried indefinitely. */
    void (*wait)(void *context);
    void *context;
    int limit_ms; /* Without `wait`: limits one target_ask with all its attempts; 0 = none. */
    char error[TARGET_ERROR_SIZE];
};

void target_init(struct target *target, const struct cluster_client *client, const char *keyspace);
void target_deinit(struct target *target);
/* Returns a session for `keyspace`, not connected yet. The caller calls cluster_session_close. */
struct cluster_session target_reader(const struct target *target, const char *keyspace);

/* Sends `count` commands and reads their replies; the last stays in reader->connection. Returns
 * Q_OK; Q_EINVAL if the keyspace does not exist or a reply is an error, whose text then ends
 * `error`; or Q_EUNAVAILABLE. */
int target_ask(struct target *target,
               struct cluster_session *reader,
               struct bytes commands,
               size_t count);
/* Like target_ask, for one command. */
int target_ask_words(struct target *target,
                     struct cluster_session *reader,
                     const struct bytes *words,
                     size_t count);
/* Like target_ask, for one inline command whose reply is an integer. */
int target_ask_number(struct target *target,
                      struct cluster_session *reader,
                      const char *command,
                      int64_t *out_number);
/* Sets a key of the first keyspace if its value is `old`, or if it is absent and `old` is empty.
 * The last reply is the key's value afterwards. Results are as for target_ask. */
int target_compare_and_set(struct target *target,
                           const char *key,
                           struct bytes old,
                           struct bytes value);
/* Suspends key expiry in a keyspace (a "hold"). Returns Q_OK if every shard had the hold already.
 * Returns Q_ESTALE if a shard lacked it, because the shard was flushed.
 * Also returns Q_ESTALE after an attempt with an unknown outcome, which may itself have
 * set a missing hold. Other results are as for target_ask. */
int target_hold_expiry(struct target *target, struct cluster_session *reader);
/* Sets `error`, and returns `result`. */
int target_fail(struct target *target, int result, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
