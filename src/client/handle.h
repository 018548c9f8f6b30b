/* Internals of a libquorate handle (struct quorate), shared by the files in src/client.
 *
 * A request is a state machine. It is waiting to be sent, out on a connection, held (answered, but
 * waiting for the causal token that follows the reply), or done and waiting for its callback:
 *   quorate_send -> waiting -> out -> (held) -> done -> callback
 *
 * A failed attempt goes from out back to waiting if the retry policy allows it. Each step is a
 * function called by one iteration ("turn") of quorate_poll. Blocking calls start a request and run
 * turns until its reply has arrived.
 *
 * request.c creates and completes requests, dispatch.c chooses a node and writes the commands that
 * encode.c encodes, and order.c keeps them in order. receive.c handles replies and failed
 * connections, retry_policy.c decides on retries, and token_recovery.c replaces lost causal tokens.
 * discovery.c and routes.c track the nodes and slot leaders. poll.c has the event loop, and
 * timeouts.c the deadlines. handle.c, calls.c, multi_key.c and transaction.c have the public calls.
 *
 * Connections fail in one place (on_connection_failed) and are freed in another, between turns, so
 * pointers to them stay valid until then.
 */
#ifndef Q_CLIENT_HANDLE_H
#define Q_CLIENT_HANDLE_H

#include "client/connection.h"
#include "client/retry_policy.h"
#include "client/tokens.h"
#include "db/command_options.h"

#define ERROR_SIZE 600
/* Limits on the requests in flight on one handle. */
#define REQUESTS_MAX      65536
#define REQUEST_BYTES_MAX ((size_t)64 * 1024 * 1024)

/* The slot of a request that has no keys, or keys in several slots. */
#define SLOT_NONE ((int32_t)-1)

/* Receives the outcome of a blocking call. */
struct answer {
    bool is_there;
    int result;
    struct quorate_reply *reply; /* Owned by the caller. */
};

/* Where to report a request's outcome: to `callback`, to `answer`, or nowhere. */
struct caller {
    quorate_callback callback;
    void *context;
    struct answer *answer;
    bool is_unlimited; /* Exempt from the in-flight limits, as other requests wait for it. */
};

struct client_request {
    struct list order_link; /* In the handle's `unfinished`. */
    struct list link;       /* In `waiting`, `out`, `done` or a connection's `held`. */
    struct encoded_command command;
    struct byte_queue before;   /* Transactions: the encoded commands that precede EXEC. */
    size_t before_count;        /* Number of commands in `before`. */
    size_t key_at;              /* Offset of the first key in `before`. */
    const struct command *name; /* NULL if the library does not know the command. */
    int32_t slot;               /* The slot of all its keys, or SLOT_NONE. */
    bool has_other_slots;       /* Transactions: `slot` is only that of the first command. */
    struct key_ranges keys;     /* Indexes count from the word after the name. */
    struct destination destination;
    struct tries tries;
    uint32_t try_count;
    uint32_t moved_count; /* Consecutive MOVED replies. */
    uint16_t shunned;     /* The node that last failed it, or PLACE_NONE. */
    uint64_t not_before_ms;
    uint64_t deadline_ms;

    int level; /* The request's own level; 0 = none. */
    int handle_level;
    uint32_t max_stale_ms;
    char id[REQUEST_ID_SIZE_MAX + 1]; /* Empty: none yet. */

    bool has_made_id; /* The library chose the id, so the program cannot reuse it. */

    /* Set while the request is out on a connection. */
    struct node_connection *connection;
    uint64_t ticket;
    struct node_connection *holder; /* The connection whose token it waits for, if held. */

    struct caller caller;
    int result;                  /* Set when the request is done. */
    struct quorate_reply *reply; /* Owned; NULL without an answer. */
    char *why;                   /* Owned: the last error message; may be NULL. */
};

/* The handle's keyspace, as described by INFO keyspace. */
struct keyspace {
    char name[64]; /* As given by the user: a name or a number. */
    uint16_t number;
    bool is_leaderless;
    bool has_slots;       /* Keys are placed by hash slots. */
    bool orders_by_shard; /* Requests keep their order only within a shard, or for a key. */
    bool is_causal;       /* The default level for reads is causal. */
};

struct quorate {
    struct routes routes;
    struct keyspace keyspace;
    char user[64]; /* Empty = no login. */
    char password[513];
    struct transport_tls *tls; /* Owned; NULL = plain. */
    bool lacks_tls;            /* TLS setup failed, so nothing may be sent in the clear. */
    int level;
    uint32_t max_stale_ms;
    uint32_t timeout_ms;
    char error[ERROR_SIZE];
    char trouble[ERROR_SIZE]; /* The last connection error. */
    bool is_calling;          /* A callback is running. */
    bool is_closing;
    uint16_t home;      /* Preferred node for requests without a known leader. */
    uint64_t random[2]; /* Makes request ids unique to this handle. */
    uint64_t id_count;
    int64_t clock_ahead_ms; /* The cluster's clock minus ours. */

    /* Each request is in `waiting`, `out` or `done`, or is held by a connection. */
    struct list waiting;
    struct list out;
    struct list done;
    struct list unfinished; /* All requests not yet done, in the order they were started. */
    struct list doubts;     /* Owned: abandoned writes with unknown outcome (order.c). */
    size_t request_count;
    size_t request_bytes;
    uint64_t look_at_ms; /* When check_timeouts must run next. */

    struct list connections;
    uint64_t connection_count; /* Total ever opened. */

    /* Discovery state (discovery.c). `next_teacher` is the next node to ask. */
    struct node_connection *discovery; /* Borrowed: it is in `connections`. */
    uint64_t learnt_at_ms;             /* When the last discovery began. */
    uint64_t missing_since_ms;         /* Since when the keyspace has not been found; 0 = found. */
    uint16_t next_teacher;
    bool has_learnt;
    bool wants_to_learn;

    /* Causal consistency (tokens.h). */
    bool keeps_tokens; /* Each reply is held until its token arrives. */
    bool lost_token;   /* Some completed request is not covered by any token. */
    bool cover_failed; /* A recovery read has failed (token_recovery.c). */
    size_t cover_left; /* Recovery reads in flight. */
    struct tokens tokens;

    uint64_t polled_at_ms; /* When the last turn ended. */
    int poller;            /* epoll set of all connections and `timer`. */
    int timer;             /* timerfd; -1 until quorate_descriptor is called. */
    uint64_t timer_ms;     /* When `timer` fires; UINT64_MAX = disarmed. */
};

/* ---- request.c ---- */

#define TIMEOUT_MS_MAX 3600000

#define REQUEST_NO_OPTIONS                                                                         \
    "these are no options: begin with QUORATE_OPTIONS_INIT, and take the level from enum "         \
    "quorate_level"

/* Copies the caller's options, which may be NULL (defaults) or come from another version of the
 * header. Returns false if they are invalid. */
bool request_options(const struct quorate_options *given, struct quorate_options *out);
/* Validates a command. Returns an error message, or NULL if it is valid. */
const char *request_check_words(const struct quorate_bytes *words, size_t count);
/* Returns the slot shared by all keys of the command, or SLOT_NONE. */
int32_t request_slot(const struct quorate_bytes *words, size_t count);
/* Returns the index of the command's first key in `words`, or `count` if it has none. */
size_t request_key_position(const struct quorate_bytes *words, size_t count);
/* Allocates a request, still without words and slot, for request_start. On failure returns NULL and
 * sets *out_result. */
struct client_request *request_new(struct quorate *db,
                                   const struct quorate_options *given,
                                   const struct command *name,
                                   int *out_result);
/* Takes ownership of the request and queues it. On failure frees it and returns the error. */
int request_start(struct quorate *db, struct client_request *request, const struct caller *caller);
/* Creates and queues a request. Returns as quorate_send does. */
int request_begin(struct quorate *db,
                  const struct command_line *line,
                  const struct quorate_options *given,
                  const struct caller *caller);
#define REQUEST_NO_WAITING "a callback cannot wait for an answer: use quorate_send there"

/* Blocks until the request that was started with `answer` is done, and returns its result. */
int request_await(struct quorate *db, struct answer *answer, struct quorate_reply **out_reply);
/* Completes a request: detaches it and queues its callback. Takes ownership of `reply`. */
void request_complete(struct quorate *db,
                      struct client_request *request,
                      int result,
                      struct quorate_reply *reply);
/* Records why an attempt has failed. */
void request_explain(struct client_request *request, const char *why);
/* Queues the request to be sent again after `pause_ms`. */
void request_requeue(struct quorate *db, struct client_request *request, uint64_t pause_ms);
/* Retries or completes a request, as the retry policy has decided. */
void request_apply_action(struct quorate *db,
                          struct client_request *request,
                          enum retry_action action);
/* Fails all requests that are waiting to be sent, with the message `why`. */
void requests_refuse_waiting(struct quorate *db, const char *why);
/* Runs the callbacks of done requests and returns how many it handled. */
size_t requests_call_back(struct quorate *db);

/* ---- dispatch.c ---- */

/* Sends the waiting requests that can be sent now. */
void dispatch(struct quorate *db);
/* Enables tracking of causal tokens. From then on, Q.TOKEN follows the requests on each connection,
 * and a request completes only when that token has arrived. */
void dispatch_keep_tokens(struct quorate *db);
/* Opens a connection and adds it to the handle. On immediate failure records the error and returns
 * NULL. */
struct node_connection *dispatch_connect(struct quorate *db, struct place *place, enum route route);

/* Sends the request if its connection is ready and equals `only` (NULL = any). With `may_forward`,
 * it is sent on `only` if that is a ROUTE_PLAIN connection, whose node forwards it to the
 * leader. */
void dispatch_request(struct quorate *db,
                      struct client_request *request,
                      struct node_connection *only,
                      bool may_forward,
                      uint64_t now_ms);

/* ---- order.c ---- */

/* Sends waiting requests, as far as their ordering allows. */
void order_dispatch(struct quorate *db, uint64_t now_ms);
/* Returns the slot that decides the request's node and its lane (the requests that it stays in
 * order with), or SLOT_NONE if it may use several shards or none. */
int32_t order_slot(const struct quorate *db, const struct client_request *request);
/* Remembers a write with unknown outcome. Before a later write of its lane is sent, Q.OUTCOME makes
 * sure that this write can no longer be applied. */
void order_note_doubt(struct quorate *db, const struct client_request *request);
void order_deinit(struct quorate *db);

/* ---- receive.c ---- */

/* Handles all complete replies in the connection's input. */
void receive_replies(struct quorate *db, struct node_connection *connection);
/* Marks the connection dead and retries or fails its requests. Its node is avoided for a while. */
void on_connection_failed(struct quorate *db, struct node_connection *connection, const char *why);
/* Calls on_connection_failed after a failed system call. errno says why; 0 = closed by the node. */
void on_connection_broken(struct quorate *db, struct node_connection *connection);
/* Handles an unresponsive node: requests that can be retried are sent elsewhere, and the rest keep
 * waiting. */
void on_connection_silent(struct quorate *db, struct node_connection *connection);

/* Completes the connection's held requests, whether or not their token has arrived. */
void receive_release(struct quorate *db, struct node_connection *connection);

/* ---- token_recovery.c ---- */

/* Starts recovering from a lost token, unless recovery is already running. Returns false if
 * recovery is impossible or has failed. */
bool token_recovery_begin(struct quorate *db);

/* ---- discovery.c ---- */

/* Starts a discovery if one is due. */
void discover_cluster(struct quorate *db);
/* Handles a reply on the discovery connection. */
void discovery_take_reply(struct quorate *db,
                          struct node_connection *discovery,
                          enum ticket_kind kind,
                          const struct quorate_reply *reply);
/* Returns whether this reply to INFO keyspace still gives our keyspace the same number, engine and
 * ordering. */
bool discovery_is_same_keyspace(const struct quorate *db, const struct quorate_reply *reply);

/* ---- timeouts.c ---- */

/* Fails requests past their deadline, and checks for unresponsive nodes. */
void check_timeouts(struct quorate *db);
/* Makes check_timeouts run soon. Call it when a connection awaits a reply. */
void schedule_timeout_check(struct quorate *db);
/* Returns whether a node should be skipped for now, because it is unresponsive or failed
 * recently. */
bool place_is_avoided(const struct place *place, uint64_t now_ms);

/* ---- poll.c ---- */

/* Updates the epoll events watched for a connection. */
void poll_register(struct quorate *db, struct node_connection *connection);
/* Removes a connection from the epoll set. Call it before closing the socket: epoll would keep
 * reporting a socket that a forked process also has open. */
void poll_forget(struct quorate *db, struct node_connection *connection);
/* Makes the handle's descriptor readable, so that the program's event loop calls quorate_poll
 * soon. */
void poll_wake(struct quorate *db);
void poll_deinit(struct quorate *db);
/* Runs turns until *is_over, which is set when a request completes. */
void poll_until(struct quorate *db, const bool *is_over);

/* ---- error.c ---- */

/* Sets the message for quorate_error and returns `result`. */
int handle_fail(struct quorate *db, int result, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
