/* What the parts of a session share: the transport side (session.c) and the two conversations. */
#ifndef Q_FRONT_SESSION_SESSION_PRIVATE_H
#define Q_FRONT_SESSION_SESSION_PRIVATE_H

#include "front/acl/login.h"
#include "front/session/session.h"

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
    uint64_t heard_at_ms; /* When its last input came. */
    char peer[SESSION_PEER_SIZE];
    char local[SESSION_PEER_SIZE]; /* Empty, ... */
    int fd;                        /* ... and -1, without session_set_socket. */
    void (*wake)(void *context, struct session *session);
    void *context;
    bool is_reading;   /* Inside session_input_added: the owner looks at the output by itself. */
    bool is_killed;    /* Close at once, whatever is in flight. */
    bool is_finishing; /* session_finish was called. */
    bool has_ended;    /* The client has closed its side. */
    bool is_gone;      /* Its socket has broken, so replies are discarded. */
    bool ends_long_polls;
    struct list long_polls;   /* Feeds; borrowed (front/http/long_poll.h). */
    const struct buf *output; /* Owned and written by the protocol: see reply_queue.h for RESP. */
    /* Owned. */
    struct login login;
    struct pipeline pipeline;
    struct buf input;
    struct resp_session *resp; /* The one of `kind`. */
    struct http_session *http;
    struct ring_session *ring;
};

/* Output appeared, or input that was held back may go on: tells the owner unless it knows. */
void session_wake(struct session *session);

/* The cluster that tokens are of; 0 while it is not known. */
uint64_t session_cluster(const struct session *session);
/* As causal_take, of what clients of a dialect have from this cluster, or from the one that this
 * node went on from. */
bool session_take_token(const struct session *session, struct bytes text, struct token *token);

/* As many replies as may wait to be written before no further command is started. */
size_t session_output_limit(const struct session *session);

/* A session's memory that grew past this is given back when it falls idle. */
#define SESSION_BUF_KEEP ((size_t)64 * 1024)

#endif
