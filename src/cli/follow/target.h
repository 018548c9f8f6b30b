/* The cluster that a following import fills: commands that are safe to repeat, sent to any node. */
#ifndef Q_CLI_FOLLOW_TARGET_H
#define Q_CLI_FOLLOW_TARGET_H

#include "cli/connect/cluster_client.h"
#include "cli/connect/cluster_session.h"

#define TARGET_ERROR_SIZE 1200

struct target {
    const struct cluster_client *client; /* Borrowed. */
    struct cluster_session first;        /* The keyspace of --keyspace. */
    /* Called while the cluster does not serve; `error` says why. It may block for a moment. NULL:
     * commands fail after client->timeout_ms. Otherwise they are repeated without end. */
    void (*wait)(void *context);
    void *context;
    int limit_ms; /* Of one target_ask without `wait`, with all its attempts; 0 = none. */
    char error[TARGET_ERROR_SIZE];
};

void target_init(struct target *target, const struct cluster_client *client, const char *keyspace);
void target_deinit(struct target *target);
/* A reader for that keyspace, not connected yet. The caller calls cluster_session_close. */
struct cluster_session target_reader(const struct target *target, const char *keyspace);

/* Has `count` commands answered; the last reply stays in reader->connection. Q_OK; Q_EINVAL: the
 * keyspace does not exist, or a reply is an error, with which `error` ends; Q_EUNAVAILABLE. */
int target_ask(struct target *target,
               struct cluster_session *reader,
               struct bytes commands,
               size_t count);
/* The same for one command without arguments whose reply is a number. */
int target_ask_number(struct target *target,
                      struct cluster_session *reader,
                      const char *command,
                      int64_t *out_number);
/* Sets a key of the first keyspace if its value is `old`, or if it is absent and `old` is empty.
 * The last reply is the key's value afterwards. Results as of target_ask. */
int target_compare_and_set(struct target *target,
                           const char *key,
                           struct bytes old,
                           struct bytes value);
/* Stops expiry in a keyspace. Q_OK: every shard had the hold already. Q_ESTALE: one had none, so it
 * was flushed, or added before cluster version 5; or an attempt with an unknown outcome may have
 * hidden that. Other results as of target_ask. */
int target_hold_expiry(struct target *target, struct cluster_session *reader);
/* Sets `error`, and returns `result`. */
int target_fail(struct target *target, int result, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
