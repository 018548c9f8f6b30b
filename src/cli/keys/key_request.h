/* Sends the requests of the subcommands on keys, and retries them across failovers.
 *
 * A write carries a request id (REQID), so it can be retried after a broken connection and still
 * takes effect once. Leaderless keyspaces have no request ids. There a write whose reply is lost is
 * not retried and its outcome is reported as unknown, because a paused node could carry out the
 * first attempt after a later write and so undo that write.
 */
#ifndef Q_CLI_KEYS_KEY_REQUEST_H
#define Q_CLI_KEYS_KEY_REQUEST_H

#include "cli/connect/cluster_session.h"

#define KEY_REQUEST_WORDS_MAX 256
/* The pause of a command that waits for the cluster, between two requests. */
#define KEY_REQUEST_PAUSE_MS 100

struct key_command {
    const struct cluster_client *client; /* Its timeout limits each request, with its retries. */
    const char *level;    /* Consistency level. Empty means the keyspace's default. */
    const char *keyspace; /* The keyspace's name or number. */
};

/* The caller sets `verb`, zeroes the rest, and closes `session` after the last request. */
struct key_request {
    const struct key_command *verb;
    struct cluster_session session;
    struct bytes words[KEY_REQUEST_WORDS_MAX]; /* Borrowed. */
    size_t count;
    bool is_write; /* It must not happen twice, and may take effect although its reply is lost. */
    /* Output. */
    uint64_t sent_at_ms; /* When the last attempt was sent, on the monotonic clock. */
    bool is_in_doubt;    /* The write has failed, but may have taken effect. */
    /* Private. */
    bool has_id; /* A request id is sent. Leaderless keyspaces refuse one. */
    char id[64];
};

/* Replaces the request's words with those up to the first NULL. */
void key_request_begin(struct key_request *request, bool is_write, const char *name, ...)
    __attribute__((sentinel));
void key_request_add(struct key_request *request, struct bytes word);
/* Appends the encoded request, with its level and id. */
void key_request_encode(const struct key_request *request, struct buf *out);

/* Sends the request, retrying while that is safe. Returns Q_OK for a reply that is no error.
 * Otherwise sets session.error, and returns Q_EUNAVAILABLE if a later request may succeed, or
 * Q_EINVAL. */
int key_request_try(struct key_request *request);
/* Prints why the last request has failed, and returns the exit code for that. */
enum cli_exit key_request_fail(const struct key_request *request);
/* Calls key_request_try, and key_request_fail if that fails. */
enum cli_exit key_request_run(struct key_request *request);
/* Returns the items of the last reply, borrowed until the next request. */
const struct resp_reply_item *key_request_answer(const struct key_request *request);

/* Like cluster_error, for a message that may contain stored bytes. */
void key_command_error(const struct key_command *verb, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns `bytes` as a JSON string. Prints an error and returns NULL if they are not UTF-8. */
json_t *key_command_json(const struct key_command *verb, struct bytes bytes);

#endif
