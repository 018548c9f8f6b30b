/* One connection to a node: bytes out, bytes in, and what each reply belongs to.
 *
 * Replies come in the order of commands, so a ring of tickets says what the next one answers. A
 * request that is given up here leaves its ticket behind, which swallows the reply. Nothing blocks
 * but the look-up of a host name.
 */
#ifndef Q_CLIENT_CONNECTION_H
#define Q_CLIENT_CONNECTION_H

#include "base/list.h"
#include "client/byte_queue.h"
#include "client/encode.h"
#include "client/routes.h"
#include "client/transport.h"
#include "wire/resp_reply.h"

/* As many as a node reads ahead; more would only wait there instead of here, where they can still
 * be sent elsewhere. */
#define TICKETS_MAX 1024
/* The same for bytes. */
#define OUTPUT_MAX ((size_t)1024 * 1024)

enum ticket_kind {
    TICKET_REQUEST,
    TICKET_NOTE,      /* Whatever the answer is. */
    TICKET_OPTIONS,   /* CLIENT TRAILING-OPTIONS; nodes of 0.1.0 refuse it. */
    TICKET_SETUP,     /* Must succeed before anything else is sent. */
    TICKET_LOGIN,     /* Likewise, and may take long: the node hashes the password. */
    TICKET_QUEUED,    /* Part of a transaction, whose end has the next ticket of a request. */
    TICKET_CHECK,     /* INFO keyspace: the one that was selected must be the one that is meant. */
    TICKET_KEYSPACES, /* INFO keyspace, TIME and CLUSTER SLOTS, of a scout (discovery.c). */
    TICKET_TIME,
    TICKET_SLOTS,
    TICKET_TOKEN, /* Q.TOKEN. */
    TICKET_AFTER  /* Q.AFTER: a refusal is the token's fault, not the connection's. */
};

struct client_request;

struct ticket {
    enum ticket_kind kind;
    struct client_request *request; /* NULL: given up. */
    uint64_t ends_at;               /* In all that was ever written. */
    uint64_t token;                 /* TOKEN: the newest that it includes; AFTER: which one. */
};

struct node_connection {
    struct list link; /* In the handle's. */
    uint64_t number;  /* In the handle. */
    struct place *place;
    enum route route;
    bool is_discovery;
    struct transport transport;
    bool is_ready;    /* All of the setup was answered. */
    bool is_silent;   /* The node answers nobody; until something comes. */
    bool is_outdated; /* It is in a keyspace that is no more. */
    bool is_dead;     /* To be freed when nobody looks at it. */
    enum option_support option_support;
    bool is_halted;      /* An error has halted it at the node (CLIENT ON-ERROR). */
    uint64_t resumed_at; /* The ticket of the last CLIENT ON-ERROR. */
    uint32_t watched;
    uint64_t quiet_since_ms; /* Nothing has moved since, though something is awaited. */

    struct byte_queue in;
    struct resp_reply_scanner scanner;
    struct byte_queue out;
    uint64_t written; /* Bytes ever put into `out`. */
    uint64_t sent;

    struct ticket *tickets; /* Owned: a ring of TICKETS_MAX. */
    uint64_t first_ticket;  /* Numbers since the connection was made. */
    uint64_t next_ticket;

    struct quorate_reply
        *refusal; /* Owned: why the transaction being answered cannot be; or NULL. */

    /* What its session at the node depends on (tokens.h). */
    uint64_t given;    /* It was given all tokens up to this number. */
    bool has_more;     /* Something was done since its token was asked for. */
    bool awaits_token; /* From before the handle kept tokens. */
    struct list held;  /* Requests that were answered and wait for the token behind them. */
};

/* Begins to connect. NULL after writing why to `error`; the caller owns the result. */
struct node_connection *connection_new(struct place *place,
                                       enum route route,
                                       const struct transport_tls *tls,
                                       char *error,
                                       size_t size);
/* Has let go of its requests before. */
void connection_free(struct node_connection *connection);

/* Is there room for `count` more commands? */
bool connection_has_room(const struct node_connection *connection, size_t count);
/* What was put into `out` since the last ticket has this one. There is room. */
void connection_expect(struct node_connection *connection,
                       enum ticket_kind kind,
                       struct client_request *request);
/* The ticket of a number that is not answered yet. */
struct ticket *connection_ticket(struct node_connection *connection, uint64_t number);
bool connection_is_idle(const struct node_connection *connection);

/* Writes as much as fits. False: the connection has failed, and errno says why (0: it was closed).
 */
bool connection_send(struct node_connection *connection);
/* Reads what has come, or a part of it. As connection_send. */
bool connection_receive(struct node_connection *connection);

#endif
