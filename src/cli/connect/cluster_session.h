/* The RESP connection of a tool to one keyspace of its cluster.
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

struct cluster_session {
    struct locator *locator; /* Borrowed. */
    char label[128];         /* The keyspace's number or name, for SELECT and messages. */
    char level[24];          /* Empty: the keyspace's own. */
    int timeout_ms;          /* Without any progress. */
    uint64_t deadline_ms;    /* Ends cluster_session_ask, on the monotonic clock; 0 = none. */
    bool learns_members;     /* It may move to nodes that the user did not list. */
    bool negotiates_options; /* It turns trailing options off, if its first node can. */
    int max_idle_ms;         /* For CLIENT MAX-IDLE: below timeout_ms; 0 = none. */
    /* Out. */
    struct resp_connection *connection; /* Owned; NULL = closed. Has the last reply. */
    bool has_option_prefix;             /* Trailing options are off: use Q.WITH. */
    bool is_refused;                    /* The login or the cluster is wrong: waiting is in vain. */
    char error[SESSION_ERROR_SIZE];
    uint64_t doubt_count; /* Grows when an attempt of cluster_session_ask has no known outcome. */
    /* Private. */
    uint64_t used_at_ms;
    uint64_t move_count; /* The locator's, when the connection was made. */
    bool is_identified;  /* The connection need not be asked for its cluster again. */
};

/* Visits the reply to the command at `place`. False: all commands are sent again. */
typedef bool (*session_reply_fn)(void *context,
                                 size_t place,
                                 const struct resp_connection *connection);
/* Visits a command that the cluster refuses for good. False: the batch fails. */
typedef bool (*session_refusal_fn)(void *context, struct bytes command, const char *reply);

/* A closed session for copying data, at the level `quorum` where the keyspace has it. */
struct cluster_session cluster_session_for(struct locator *locator, const char *keyspace);
/* Frees all that the session owns. It may be used again. */
void cluster_session_close(struct cluster_session *session);
/* Closes the session; its next connection is to that keyspace. */
void cluster_session_select(struct cluster_session *session, const char *keyspace);

/* The following return Q_OK, or else set `error`: Q_EUNAVAILABLE if no node served in time, and
 * Q_EINVAL for a refusal, a missing keyspace or another cluster. */

/* Makes sure of a connection. It tries each node once, and does not wait. */
int cluster_session_open(struct cluster_session *session);
/* resp_connection_send and resp_connection_next of an open session, for callers that decide
 * themselves what to repeat. A failure closes the session. */
int cluster_session_send(struct cluster_session *session, struct bytes commands);
int cluster_session_next(struct cluster_session *session);
/* Sends `count` commands that are safe to repeat together, until none has a transient error.
 * `take` may be NULL. */
int cluster_session_ask(struct cluster_session *session,
                        struct bytes commands,
                        size_t count,
                        session_reply_fn take,
                        void *context);
/* The same for one inline command, whose reply must be a number. */
int cluster_session_ask_number(struct cluster_session *session,
                               const char *command,
                               int64_t *out_number);
/* Empties the batch, repeating only unfinished commands. So they must be safe to repeat, and in any
 * order. Without `refused`, the first refusal fails the batch. */
int cluster_session_write(struct cluster_session *session,
                          struct resp_batch *batch,
                          session_refusal_fn refused,
                          void *context);
/* The command for a linearizable DBSIZE, in a session that has been open. */
const char *cluster_session_exact_dbsize(const struct cluster_session *session);

#endif
