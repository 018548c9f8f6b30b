/* The session struct, shared by session.c (the transport side) and the protocol implementations. */
#ifndef Q_FRONT_SESSION_SESSION_PRIVATE_H
#define Q_FRONT_SESSION_SESSION_PRIVATE_H

#include "front/acl/login.h"
#include "front/acl/usage.h"
#include "front/session/session.h"
#include "node/context/causal.h"

#define SESSION_PEER_SIZE 64

struct resp_session;
struct http_session;
struct ring_session;
struct token;

struct session {
    struct list link; /* In front->sessions. */
    struct front *front;
    struct front_listener *listener;
    enum session_kind kind;
    uint64_t id;
    uint64_t started_at_ms;
    uint64_t heard_at_ms; /* When the last input arrived. */
    char peer[SESSION_PEER_SIZE];
    char local[SESSION_PEER_SIZE]; /* Empty until session_set_socket. */
    int fd;                        /* -1 until session_set_socket. */
    void (*wake)(void *context, struct session *session);
    void *context;
    /* Inside session_input_added, after which the owner checks the output anyway. */
    bool is_reading;
    bool is_killed;    /* Close at once, whatever is in flight. */
    bool is_finishing; /* session_finish was called. */
    bool has_ended;    /* The client has closed its side. */
    bool is_gone;      /* The socket is broken, so replies are discarded. */
    bool ends_long_polls;
    /* The error for the writes behind one that has failed, and when it did (failed_writes.h). */
    enum error_code write_error;
    uint64_t write_failed_ms;
    size_t unread_size;       /* The bytes in the socket whose writes get that error too. */
    struct list long_polls;   /* Feeds; borrowed (front/http/long_poll.h). */
    const struct buf *output; /* Owned and written by the protocol: see reply_queue.h for RESP. */
    /* Owned. */
    struct login login;
    struct usage_meter meter;
    struct pipeline pipeline;
    struct buf input;
    struct resp_session *resp; /* Only the pointer that matches `kind` is set. */
    struct http_session *http;
    struct ring_session *ring;
};

/* Returns the session after `session`, or the first if that is NULL; NULL at the end. */
struct session *session_next(const struct front *front, const struct session *session);
/* Tells the owner that output has appeared or that held input can continue. Does nothing inside
 * session_input_added. */
void session_wake(struct session *session);
/* The `wake` of fair_share.h. */
void session_wake_waiter(struct fair_place *place);

/* The cluster id that causal tokens carry; 0 while it is not known. */
uint64_t session_cluster(const struct session *session);
/* Like causal_print, for a dialect's client, whose token must outlive the cluster's id. */
void session_print_token(const struct session *session,
                         const struct token *token,
                         char out[CAUSAL_TEXT_MAX]);
/* Like causal_take, for a token from a dialect's client. Accepts tokens of this cluster and of the
 * former cluster that this node continued from (node_former_cluster). */
bool session_take_token(const struct session *session, struct bytes text, struct token *token);

/* The unwritten reply bytes at which no further command is started. */
size_t session_output_limit(const struct session *session);

/* A session buffer that has grown beyond this is freed when the session becomes idle. */
#define SESSION_BUF_KEEP ((size_t)64 * 1024)

#endif
