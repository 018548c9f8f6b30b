/* What a handle is made of, for the files of this room.
 *
 * DESIGN
 *
 * A request is a value with a state: it waits to be sent, is out on a connection, was answered but
 * waits for the token behind it, or is done and waits for its callback. Each step is a function
 * that a turn of quorate_poll calls; calls that wait are quorate_send and turns until the answer is
 * there.
 *
 *     quorate_send -> waiting --dispatch--> out --answer--> (held) -> done -> callback
 *                        ^                   |
 *                        +--- verdict: again +
 *
 * request.c  makes them, ends them, calls back        dispatch.c  chooses a node, writes commands
 * receive.c   takes replies, and connections that fail  discovery.c     finds the cluster
 * poll.c     a turn: descriptors and time              timeouts.c     time-outs, nodes that are
 * silent token_recovery.c    tokens that were lost                    routes.c, retry_policy.c what
 * is known order.c    keeps requests in order handle.c   open, close, settings calls.c,
 * multi_key.c, transaction.c encode.c   a command with its options, as bytes
 *
 * Connections end in one place (on_connection_failed) and are freed in another, between turns:
 * until then pointers to them stay good.
 */
#ifndef Q_CLIENT_HANDLE_H
#define Q_CLIENT_HANDLE_H

#include "client/connection.h"
#include "client/retry_policy.h"
#include "client/tokens.h"
#include "db/command_options.h"

#define ERROR_SIZE 600
/* In flight on one handle. */
#define REQUESTS_MAX      65536
#define REQUEST_BYTES_MAX ((size_t)64 * 1024 * 1024)

/* Keys of a request that is for no slot in particular. */
#define SLOT_NONE ((int32_t)-1)

/* For a call that waits. */
struct answer {
    bool is_there;
    int result;
    struct quorate_reply *reply; /* Owned by the caller. */
};

/* Whom to tell how a request has ended: one of them, or nobody. */
struct caller {
    quorate_callback callback;
    void *context;
    struct answer *answer;
    bool is_unlimited; /* Requests that fill the handle wait for this one: it is never refused. */
};

struct client_request {
    struct list order_link; /* In the handle's `unfinished`. */
    struct list link;       /* In one of the handle's, or a connection's `held`. */
    struct encoded_command command;
    struct byte_queue before;   /* Of a transaction: what comes before EXEC, whole commands, */
    size_t before_count;        /* ... and how many. */
    size_t key_at;              /* Where its first key stands in `before`. */
    const struct command *name; /* NULL: not known to the library. */
    int32_t slot;               /* Of all its keys; SLOT_NONE: of several, or it has none. */
    bool has_other_slots;       /* A transaction: `slot` is only that of its first command. */
    struct key_ranges keys;     /* Among the words after its name. */
    struct destination destination;
    struct tries tries;
    uint32_t try_count;
    uint32_t moved_count; /* MOVED in a row. */
    uint16_t shunned;     /* A place that could not do it; PLACE_NONE. */
    uint64_t not_before_ms;
    uint64_t deadline_ms;

    int level; /* Of the request, else 0. */
    int handle_level;
    uint32_t max_stale_ms;
    char id[REQUEST_ID_SIZE_MAX + 1]; /* Empty: none yet. */

    bool has_made_id; /* The library chose it: the program cannot repeat it. */

    /* While it is out. */
    struct node_connection *connection;
    uint64_t ticket;
    struct node_connection *holder; /* While it waits there for the token behind its answer. */

    struct caller caller;
    int result;                  /* When it is done. */
    struct quorate_reply *reply; /* Owned; NULL without an answer. */
    char *why;                   /* Owned: the last trouble; NULL: none, or no memory for it. */
};

/* What INFO keyspace says of the one that the handle is for. */
struct keyspace {
    char name[64]; /* As the user has it: a name or a number. */
    uint16_t number;
    bool is_leaderless;
    bool has_slots; /* Keys are placed by hash slots. */
    bool is_fully_ordered;
    bool is_causal; /* Reads are, where nothing else is said. */
};

struct quorate {
    struct routes routes;
    struct keyspace keyspace;
    char user[64]; /* Empty: it does not log in. */
    char password[513];
    struct transport_tls *tls; /* Owned; NULL = plain. */
    bool lacks_tls;            /* It was asked for and failed: nothing may be sent in the clear. */
    int level;
    uint32_t max_stale_ms;
    uint32_t timeout_ms;
    char error[ERROR_SIZE];
    char trouble[ERROR_SIZE]; /* The last of a connection. */
    bool is_calling;          /* A callback runs. */
    bool is_closing;
    uint16_t home;      /* Whom requests without a slot are sent to. */
    uint64_t random[2]; /* For ids of requests; nobody else has these. */
    uint64_t id_count;
    int64_t clock_ahead_ms; /* The cluster's clock before ours. */

    /* Requests: each is in one of these, or held by a connection. */
    struct list waiting;
    struct list out;
    struct list done;
    struct list unfinished; /* All that are not done, in the order in which they were begun. */
    struct list doubts;     /* Owned: writes that were given up in doubt (order.c). */
    size_t request_count;
    size_t request_bytes;
    uint64_t look_at_ms; /* When time-outs are due at the earliest. */

    struct list connections;
    uint64_t connection_count; /* Ever made. */

    /* Learning. */
    struct node_connection *discovery; /* Borrowed: it is in `connections`. */
    uint64_t learnt_at_ms;             /* When that last began. */
    uint64_t missing_since_ms;         /* No node knows the keyspace; 0: one did. */
    uint16_t next_teacher;
    bool has_learnt;
    bool wants_to_learn;

    /* Causality. */
    bool keeps_tokens; /* Each answer waits for its token. */
    bool lost_token;   /* Something was done of which no token tells. */
    bool cover_failed; /* Of the reads that make up for that (token_recovery.c), ... */
    size_t cover_left; /* ... of which so many are under way. */
    struct tokens tokens;

    uint64_t polled_at_ms; /* The end of the last turn. */
    int poller;            /* An epoll set of all connections, and of ... */
    int timer;             /* ... a timerfd, once somebody watches the set; -1: nobody. */
    uint64_t timer_ms;     /* What it is set to; UINT64_MAX: not at all. */
};

/* ---- request.c ---- */

#define TIMEOUT_MS_MAX 3600000

#define REQUEST_NO_OPTIONS                                                                         \
    "these are no options: begin with QUORATE_OPTIONS_INIT, and take the level from enum "         \
    "quorate_level"

/* What a caller wants, perhaps one that was compiled against another header, or NULL: nothing.
 * False: these are no options. */
bool request_options(const struct quorate_options *given, struct quorate_options *out);
/* What is wrong with a command; NULL: nothing. */
const char *request_check_words(const struct quorate_bytes *words, size_t count);
/* The slot of all its keys, if they have one; SLOT_NONE. */
int32_t request_slot(const struct quorate_bytes *words, size_t count);
/* The index of its first key in `words`; `count` if it has none. */
size_t request_key_position(const struct quorate_bytes *words, size_t count);
/* A request without words and slot yet, for request_start; NULL: *out_result says why not. */
struct client_request *request_new(struct quorate *db,
                                   const struct quorate_options *given,
                                   const struct command *name,
                                   int *out_result);
/* Takes it over, and begins with it or gives it back. */
int request_start(struct quorate *db, struct client_request *request, const struct caller *caller);
/* Begins a request; as quorate_send. */
int request_begin(struct quorate *db,
                  const struct command_line *line,
                  const struct quorate_options *given,
                  const struct caller *caller);
#define REQUEST_NO_WAITING "a callback cannot wait for an answer: use quorate_send there"

/* Waits for a request that was begun with `answer`, as the calls that wait do. */
int request_await(struct quorate *db, struct answer *answer, struct quorate_reply **out_reply);
/* It is over: takes it out of wherever it is. Takes over `reply`. */
void request_complete(struct quorate *db,
                      struct client_request *request,
                      int result,
                      struct quorate_reply *reply);
/* Notes why a try has failed. */
void request_explain(struct client_request *request, const char *why);
/* To be sent again, after so long. */
void request_requeue(struct quorate *db, struct client_request *request, uint64_t pause_ms);
/* Acts on what the verdict on a failed try says. */
void request_apply_action(struct quorate *db,
                          struct client_request *request,
                          enum retry_action action);
/* Ends all that wait to be sent: they would wait in vain. */
void requests_refuse_waiting(struct quorate *db, const char *why);
/* Calls back whoever is done. How many that were. */
size_t requests_call_back(struct quorate *db);

/* ---- dispatch.c ---- */

/* Sends what waits, where that is possible now. */
void dispatch(struct quorate *db);
/* From now on each answer waits for its token. */
void dispatch_keep_tokens(struct quorate *db);
/* A new connection, registered. NULL: it failed at once, which is noted. */
struct node_connection *dispatch_connect(struct quorate *db, struct place *place, enum route route);

/* Sends it if the connection that it needs is ready and is `only`; NULL = any. With `may_forward`,
 * it takes `only` instead of its leader's connection if that node forwards requests. */
void dispatch_request(struct quorate *db,
                      struct client_request *request,
                      struct node_connection *only,
                      bool may_forward,
                      uint64_t now_ms);

/* ---- order.c ---- */

/* Sends the requests that wait, as far as their order allows. */
void order_dispatch(struct quorate *db, uint64_t now_ms);
/* The slot that decides its lane and its node; SLOT_NONE if it may use several shards, or none. */
int32_t order_slot(const struct quorate *db, const struct client_request *request);
/* Remembers a write that ends in doubt, so that it is withdrawn before a later one is sent. */
void order_note_doubt(struct quorate *db, const struct client_request *request);
void order_deinit(struct quorate *db);

/* ---- receive.c ---- */

/* Takes all whole replies that have come. */
void receive_replies(struct quorate *db, struct node_connection *connection);
/* The connection is over: what it carried is judged. The place is avoided for a while. */
void on_connection_failed(struct quorate *db, struct node_connection *connection, const char *why);
/* The same for a system call that has failed: errno says why, 0: the other side has hung up. */
void on_connection_broken(struct quorate *db, struct node_connection *connection);
/* Its node does not answer anybody: what may be sent again is sent elsewhere, the rest waits on. */
void on_connection_silent(struct quorate *db, struct node_connection *connection);

/* What was answered is done, with its token or without. */
void receive_release(struct quorate *db, struct node_connection *connection);

/* ---- token_recovery.c ---- */

/* Begins to make up for a lost token, unless it is on the way. False: that cannot be done, or was
 * tried in vain. */
bool token_recovery_begin(struct quorate *db);

/* ---- discovery.c ---- */

/* Begins to ask some node when that is due. */
void discover_cluster(struct quorate *db);
/* The answer to a ticket of the scout, in `reply`. */
void discovery_take_reply(struct quorate *db,
                          struct node_connection *discovery,
                          enum ticket_kind kind,
                          const struct quorate_reply *reply);
/* Does INFO keyspace still give our keyspace the number that was selected? */
bool discovery_is_same_keyspace(const struct quorate *db, const struct quorate_reply *reply);

/* ---- timeouts.c ---- */

/* Ends what is late, and doubts nodes that are silent. */
void check_timeouts(struct quorate *db);
/* Something is awaited of a connection: it is looked at soon. */
void schedule_timeout_check(struct quorate *db);
/* A node that is not to be asked just now? */
bool place_is_avoided(const struct place *place, uint64_t now_ms);

/* ---- poll.c ---- */

/* Tells the poller what is wanted of a connection. */
void poll_register(struct quorate *db, struct node_connection *connection);
/* Before its socket is closed. The poller would go on to tell of a socket that a forked process has
 * open, too. */
void poll_forget(struct quorate *db, struct node_connection *connection);
/* Something is to be done soon: whoever watches the descriptor has to know. */
void poll_wake(struct quorate *db);
void poll_deinit(struct quorate *db);
/* Turns until `is_over`, which a callback sets. */
void poll_until(struct quorate *db, const bool *is_over);

/* ---- error.c ---- */

/* Writes what quorate_error says; returns `result`. */
int handle_fail(struct quorate *db, int result, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
