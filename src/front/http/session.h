/* An HTTP conversation: reads requests and has the listener's dialect answer them (dialect.h).
 *
 * Requests of a connection are answered one after the other; pipelined ones wait in the input.
 */
#ifndef Q_FRONT_HTTP_SESSION_H
#define Q_FRONT_HTTP_SESSION_H

#include "front/http/dialect.h"
#include "front/session/session_private.h"
#include "wire/http.h"

/* Of any request: a value. Where none is wanted a body is read and ignored. */
#define HTTP_BODY_MAX VALUE_SIZE_MAX

/* What an answer needs besides one answer of the node: embedded in whatever the dialect has begun.
 * It may ask the node itself (http_ask_node), as often as it likes. */
struct http_task {
    /* The client is gone: there is nobody to answer. */
    void (*abandon)(struct http_task *task);
    /* Output was written: there may be room for more of a stream. NULL = it answers at once. */
    void (*advance)(struct http_task *task);
    size_t memory; /* That it holds for its client now. */
    /* That it reads or writes, so that SWAPDB waits for it; KEYSPACE_NONE = none. */
    keyspace_id keyspace;
};

/* A request to the node, for the metrics and the slow log. */
struct http_timer {
    uint64_t began_us; /* By metrics_begin. */
    struct slow_command what;
};

struct http_session {
    /* Borrowed. */
    struct session *session;
    const struct http_dialect *dialect;

    struct http_parser parser;
    struct http_request request; /* Slices are valid while it is being served only. */
    struct node_request node_request;
    void (*answered)(struct node_request *request, struct bytes reply); /* As http_ask_node. */
    struct http_change *change; /* Owned; NULL = none is under way. */
    struct http_snapshot *cut;  /* Likewise. */
    struct http_task *task;     /* Borrowed; NULL = none is under way. */
    struct token *token;        /* Likewise; of the last request that had one. */
    bool tells_token;           /* This one has. */
    struct buf output;          /* Not sent yet. */
    struct buf headers;         /* Of the next answer, beside the usual ones. */
    struct buf kept;            /* Of the request, by its dialect, until it is answered. */
    struct buf held;  /* The bytes of `request` while it waits for its login or for SWAPDB. */
    bool awaits_swap; /* `request` is held until SWAPDB ends. */
    bool is_waiting;  /* For the node, or the task. */
    enum http_framing stream; /* Of the answer that http_stream_begin began. */
    bool is_head;             /* Of the request being answered: no body. */
    bool close_after;         /* Close when it is answered. */
    bool is_closing;          /* Answered with close: read nothing more. */
    bool is_last;             /* The server wants to close: say so, unless the head has left. */
    bool is_event_source;     /* Of the request being answered; see http_answer_error. */
    bool is_overflow;         /* front/http/overflow.h */
    bool is_overflow_counted; /* In front->overflow_requests. */
    bool is_older;            /* The dialect `sharded`: the request is in older words. */
    struct http_timer timer;  /* Of `node_request`. */
};

/* The caller owns the result; it belongs to `session`. */
struct http_session *http_session_new(struct session *session);
/* Cancels what is in flight. NULL is fine. */
void http_session_free(struct http_session *http);
/* Serves the session's input as far as it goes. */
void http_session_process(struct http_session *http);
/* An answer is about to be given before its request is whole: the connection ends with it. */
void http_begin_early_answer(struct http_session *http);
/* Whether the request being served must wait for a SWAPDB of that keyspace. It is then served
 * again. NULL = there is no such keyspace. */
bool http_awaits_swap(struct http_session *http, const struct cluster_keyspace *keyspace);
/* As session_probe. False: there are no such words now. */
bool http_session_probe(struct http_session *http);
/* What it holds beside the session's input and output. */
size_t http_session_memory(const struct http_session *http);
bool http_session_is_full(const struct http_session *http);
bool http_session_wants_close(const struct http_session *http);

/* Gives http->node_request to the node, with `done` for its end: there http_node_answered comes
 * first, then an answer or another request, and last session_wake. */
void http_ask_node(struct http_session *http,
                   void (*done)(struct node_request *request, struct bytes reply));
/* The session that the request is of, which waits for it no more. */
struct http_session *http_node_answered(struct node_request *request);

/* Counts an answered request in the metrics, and returns its time since `began_us`. */
uint64_t http_note_time(const struct http_session *http,
                        const struct request *request,
                        uint64_t began_us);
/* Surround a request to the node. http_ask_node does this, and a task for its own requests. */
void http_timer_start(const struct http_session *http,
                      struct http_timer *timer,
                      struct node_request *ask);
void http_timer_stop(const struct http_session *http,
                     const struct http_timer *timer,
                     const struct node_request *ask);

/* The answer comes when the task is done: there http_task_ended comes first, then an answer,
 * and last session_wake. */
void http_await(struct http_session *http, struct http_task *task);
void http_task_ended(struct http_session *http);

/* Appends the JSON of /status (admin/status.c). */
void http_status_print(struct buf *out, const struct front *front);

#endif
