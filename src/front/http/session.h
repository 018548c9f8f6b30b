/* One HTTP connection: reads requests, and has the listener's dialect answer them (dialect.h).
 *
 * Requests are answered one after the other; pipelined ones wait in the input buffer.
 */
#ifndef Q_FRONT_HTTP_SESSION_H
#define Q_FRONT_HTTP_SESSION_H

#include "front/http/dialect.h"
#include "front/session/session_private.h"
#include "wire/http.h"

/* The largest body of any request is one value. An unwanted body is read and ignored. */
#define HTTP_BODY_MAX VALUE_SIZE_MAX

/* Base of an asynchronous answer that needs more than one reply from the node. The dialect embeds
 * it in its own state. A task may call http_ask_node any number of times. */
struct http_task {
    /* Called when the client has gone, so no answer is needed. */
    void (*abandon)(struct http_task *task);
    /* Called after output was sent, so a stream may write more. NULL = the task does not stream. */
    void (*advance)(struct http_task *task);
    size_t memory; /* Bytes that the task currently holds for its client. */
    /* The keyspace that the task uses, so that SWAPDB waits for it; KEYSPACE_NONE = none. */
    keyspace_id keyspace;
    bool outlasts_revocation; /* It goes on when its user loses access (http_access_revoke). */
};

/* Times a request to the node, for the metrics and the slow log. */
struct http_timer {
    uint64_t began_us; /* From metrics_begin. */
    struct slow_command what;
};

struct http_session {
    /* Borrowed. */
    struct session *session;
    const struct http_dialect *dialect;

    struct http_parser parser;
    struct http_request request; /* Its slices are valid only while it is being served. */
    struct node_request node_request;
    /* http_ask_node's `done`. */
    void (*answered)(struct node_request *request, struct bytes reply);
    struct http_task *task; /* Task in progress; borrowed, or NULL. */
    struct token *token;    /* Causal token of the last request that had one; owned, or NULL. */
    bool tells_token;       /* The answer to the current request carries `token`. */
    struct buf output;      /* Not sent yet. */
    struct buf headers;     /* Extra headers for the next answer. */
    struct buf kept;        /* Request data that the dialect keeps until it answers. */
    struct buf held;        /* The bytes of `request` while it is held. */
    struct fair_place place;
    size_t write_size;        /* What `node_request` counts for in the fair share of writes. */
    bool awaits_turn;         /* `request` is held until its body fits into that share. */
    bool awaits_swap;         /* `request` is held until SWAPDB ends. */
    bool awaits_pause;        /* `request` is held until CLIENT PAUSE ends. */
    bool is_write;            /* CLIENT PAUSE waits for the answer to `request`. */
    bool is_counted;          /* `request` has been counted for its user. */
    bool is_waiting;          /* Waits for the node or for the task. */
    enum http_framing stream; /* Framing of the answer that http_stream_begin began. */
    bool is_head;             /* The current request is HEAD, so its answer has no body. */
    bool close_after;         /* Close the connection after the current answer. */
    bool is_closing;          /* The last answer has been written; nothing more is read. */
    bool is_last; /* The server wants to close, and says so unless the head is already sent. */
    bool is_event_source;     /* The current request is from an EventSource (http_answer_error). */
    bool is_overflow;         /* Accepted beyond the listener's limit (front/http/overflow.h). */
    bool is_overflow_counted; /* Counted in front->overflow_requests. */
    bool is_older;            /* For the dialect `sharded`: the request uses a legacy path. */
    struct http_timer timer;  /* Times `node_request`. */
};

/* The caller owns the result; it belongs to `session`. */
struct http_session *http_session_new(struct session *session);
/* Cancels whatever is in flight. `http` may be NULL. */
void http_session_free(struct http_session *http);
/* Serves as many of the buffered requests as possible. */
void http_session_process(struct http_session *http);
/* Prepares to answer a request that is not completely read. The connection closes after that
 * answer. */
void http_begin_early_answer(struct http_session *http);
/* Returns whether the current request must wait for a SWAPDB of the keyspace, after which it is
 * served again. `keyspace` is NULL if it does not exist. */
bool http_awaits_swap(struct http_session *http, const struct cluster_keyspace *keyspace);
/* Likewise for CLIENT PAUSE. Every method but GET and HEAD counts as a write. */
bool http_awaits_pause(struct http_session *http);
/* Likewise while its body does not fit into the fair share of writes (fair_share.h). */
bool http_awaits_turn(struct http_session *http);
/* Writes a harmless "100 Continue", to test whether a waiting client is still connected. Returns
 * false if that is not possible now. */
bool http_session_probe(struct http_session *http);
/* Returns the bytes held besides the session's input and output buffers. */
size_t http_session_memory(const struct http_session *http);
bool http_session_is_full(const struct http_session *http);
bool http_session_wants_close(const struct http_session *http);

/* Submits http->node_request to the node. `done` must first call http_node_answered, then answer or
 * submit another request, and finally call session_wake. */
void http_ask_node(struct http_session *http,
                   void (*done)(struct node_request *request, struct bytes reply));
/* Returns the request's session, and ends its wait. */
struct http_session *http_node_answered(struct node_request *request);

/* Counts an answered request in the metrics, and returns its time since `began_us`. */
uint64_t http_note_time(const struct http_session *http,
                        const struct request *request,
                        uint64_t began_us);
/* Call these before and after a request to the node. http_ask_node does so; a task that submits
 * requests directly must do it itself. */
void http_timer_start(const struct http_session *http,
                      struct http_timer *timer,
                      struct node_request *ask);
void http_timer_stop(const struct http_session *http,
                     const struct http_timer *timer,
                     const struct node_request *ask);

/* Makes the session wait for a task. When done, the task must call http_task_ended, then answer,
 * and finally call session_wake. */
void http_await(struct http_session *http, struct http_task *task);
void http_task_ended(struct http_session *http);

#endif
