/* A CLI tool's RESP connection to one keyspace of a cluster, with failover and retries.
 *
 * The session connects on demand, and moves to another node when its node fails. Each new
 * connection logs in and proves the cluster id before anything else is sent. All sessions and HTTP
 * requests of a command share one locator, which has the nodes and that id.
 */
#ifndef Q_CLI_CONNECT_CLUSTER_SESSION_H
#define Q_CLI_CONNECT_CLUSTER_SESSION_H

#include "cli/connect/locator.h"
#include "cli/connect/resp_batch.h"
#include "cli/connect/resp_connection.h"

#define SESSION_ERROR_SIZE 600
#define EXACT_DBSIZE       "Q.WITH LEVEL linearizable DBSIZE"

struct cluster_session {
    struct locator *locator;     /* Borrowed. */
    char label[128];             /* The keyspace's number or name, for SELECT and messages. */
    char level[24];              /* Empty: the keyspace's own. */
    int timeout_ms;              /* How long to wait without any progress. */
    uint64_t deadline_ms;        /* Ends cluster_session_ask, on the monotonic clock; 0 = none. */
    bool learns_members;         /* The session may move to nodes that the user did not list. */
    bool stops_trailing_options; /* The last words of a command are never options. */
    int max_idle_ms;             /* For CLIENT MAX-IDLE: below timeout_ms; 0 = none. */
    bool orders_by_shard;        /* Its commands need their order only within each shard. */
    bool is_restore;             /* The session may use keyspaces whose restore is unfinished. */
    /* Output. */
    struct resp_connection *connection; /* Owned; NULL if closed. Holds the last reply. */
    bool is_refused; /* The login or the cluster is wrong, so retrying is pointless. */
    char error[SESSION_ERROR_SIZE];
    uint64_t doubt_count; /* Counts the attempts of cluster_session_ask whose outcome is unknown. */
    /* Private. */
    uint64_t used_at_ms;
    uint64_t move_count; /* locator->move_count when the connection was made. */
    bool is_identified;  /* The connection's cluster id has been verified. */
};

/* Visits the reply to the command with index `place`. Returning false has all commands sent
 * again. */
typedef bool (*session_reply_fn)(void *context,
                                 size_t place,
                                 const struct resp_connection *connection);
/* Visits a command that the cluster refuses permanently. Returning false fails the batch. */
typedef bool (*session_refusal_fn)(void *context, struct bytes command, const char *reply);

/* Returns a closed session for copying data, at the level `quorum` where the keyspace has it. */
struct cluster_session cluster_session_for(struct locator *locator, const char *keyspace);
/* Closes the connection. The session may be used again. */
void cluster_session_close(struct cluster_session *session);
/* Closes the session, and makes its next connection select `keyspace`. */
void cluster_session_select(struct cluster_session *session, const char *keyspace);

/* The following functions return Q_OK, or set session->error and return Q_EUNAVAILABLE if no node
 * served the request in time, or Q_EINVAL for a refusal, a missing keyspace or another cluster. */

/* Ensures that the session is connected. Tries each node once, and does not wait. */
int cluster_session_open(struct cluster_session *session);
/* Call resp_connection_send and resp_connection_next on an open session, for callers that do their
 * own retrying. A failure closes the session. */
int cluster_session_send(struct cluster_session *session, struct bytes commands);
int cluster_session_next(struct cluster_session *session);
/* Sends `count` commands, and resends all of them until none has a transient error, so they must be
 * safe to repeat. `take` may be NULL. */
int cluster_session_ask(struct cluster_session *session,
                        struct bytes commands,
                        size_t count,
                        session_reply_fn take,
                        void *context);
/* Like cluster_session_ask, for one inline command whose reply must be an integer. */
int cluster_session_ask_number(struct cluster_session *session,
                               const char *command,
                               int64_t *out_number);
/* Sends and empties the batch, retrying only unfinished commands. So the commands must be safe to
 * repeat, and in any order. If `refused` is NULL, the first refusal fails the batch. */
int cluster_session_write(struct cluster_session *session,
                          struct resp_batch *batch,
                          session_refusal_fn refused,
                          void *context);

#endif
