/* One connection from libquorate to a node: its input and output buffers, and the record of which
 * command each reply answers.
 *
 * Replies arrive in command order, so each command sent gets a "ticket" in a ring that says how to
 * handle its reply. An abandoned request leaves its ticket behind, and the reply is then discarded.
 * Nothing blocks except host name lookups.
 */
#ifndef Q_CLIENT_CONNECTION_H
#define Q_CLIENT_CONNECTION_H

#include "base/list.h"
#include "client/byte_queue.h"
#include "client/encode.h"
#include "client/routes.h"
#include "client/transport.h"
#include "wire/resp_reply.h"

/* Maximum commands in flight: as many as a node reads ahead. More would only queue at the node,
 * whereas here they can still be sent to another node. */
#define TICKETS_MAX 1024
/* Limit on unsent output. Further requests wait in the handle, where they can still go to another
 * node. */
#define OUTPUT_MAX ((size_t)1024 * 1024)

enum ticket_kind {
    TICKET_REQUEST,
    TICKET_NOTE,      /* The reply is ignored. */
    TICKET_SETUP,     /* Must succeed before anything else is sent. */
    TICKET_LOGIN,     /* Like SETUP, but slow: the node hashes the password. */
    TICKET_QUEUED,    /* Part of a transaction; the next TICKET_REQUEST is its EXEC. */
    TICKET_CHECK,     /* INFO keyspace: verifies that the right keyspace was selected. */
    TICKET_KEYSPACES, /* This and the next two: replies for discovery.c. */
    TICKET_TIME,
    TICKET_SLOTS,
    TICKET_TOKEN, /* Q.TOKEN. */
    TICKET_AFTER  /* Q.AFTER: an error means a bad token, not a bad connection. */
};

struct client_request;

struct ticket {
    enum ticket_kind kind;
    struct client_request *request; /* NULL if abandoned. */
    uint64_t ends_at;               /* Offset of the command's end in the connection's output. */
    /* For TICKET_TOKEN, the connection's `given` when Q.TOKEN was sent: the token in the reply
     * replaces all tokens up to that number. For TICKET_AFTER, the number of the token that Q.AFTER
     * sent. */
    uint64_t token;
};

struct node_connection {
    struct list link; /* In the handle's `connections`. */
    uint64_t number;  /* Unique within the handle. */
    struct place *place;
    enum route route;
    bool is_discovery;
    struct transport transport;
    bool is_ready;       /* All setup commands were answered. */
    bool is_silent;      /* The node is unresponsive; cleared when data arrives. */
    bool is_outdated;    /* The selected keyspace was dropped. */
    bool is_dead;        /* Closed; freed once no pointers to it are in use. */
    bool is_halted;      /* After an error, the node refuses commands until CLIENT ON-ERROR. */
    uint64_t resumed_at; /* Ticket number of the CLIENT ON-ERROR that last resumed it. */
    uint32_t watched;
    uint64_t quiet_since_ms; /* Time of the last activity; used while a reply is awaited. */

    struct byte_queue in;
    struct resp_reply_scanner scanner;
    struct byte_queue out;
    uint64_t written; /* Total bytes ever added to `out`. */
    uint64_t sent;

    struct ticket *tickets; /* Owned: a ring of TICKETS_MAX. */
    uint64_t first_ticket;  /* Tickets are numbered from the start of the connection. */
    uint64_t next_ticket;

    struct quorate_reply *refusal; /* Owned: first error in the current transaction, or NULL. */

    /* State of the connection's causal session at the node. A causal token records what a session
     * has read and written. Q.TOKEN fetches one, and Q.AFTER passes it to another connection. The
     * handle numbers the tokens in order of arrival (tokens.h). */
    uint64_t given; /* The session has been given all tokens up to this number. */
    bool has_more;  /* Requests were sent since the last Q.TOKEN. */
    /* Requests were sent on this connection before the handle began to track tokens
     * (dispatch_keep_tokens), and no Q.TOKEN reply covers them yet. The handle sends no request
     * until that reply arrives. */
    bool awaits_token;
    struct list held; /* Answered requests that wait for the following Q.TOKEN reply. */
};

/* Starts connecting. On failure writes the reason to `error` and returns NULL. The caller owns the
 * result. */
struct node_connection *connection_new(struct place *place,
                                       enum route route,
                                       const struct transport_tls *tls,
                                       char *error,
                                       size_t size);
/* Frees the connection. Its requests must have been detached first. */
void connection_free(struct node_connection *connection);

/* Is there room for `count` more commands? */
bool connection_has_room(const struct node_connection *connection, size_t count);
/* Adds a ticket for the command just appended to `out`. The caller has checked that there is
 * room. */
void connection_expect(struct node_connection *connection,
                       enum ticket_kind kind,
                       struct client_request *request);
/* Queues one of the library's own commands, with a ticket. The words end at NULL. */
void connection_ask(struct node_connection *connection,
                    enum ticket_kind kind,
                    const char *const *words);
/* Returns the ticket with that number, which must still be unanswered. */
struct ticket *connection_ticket(struct node_connection *connection, uint64_t number);
bool connection_is_idle(const struct node_connection *connection);

/* Writes as much output as the socket takes. Returns false if the connection has failed; errno says
 * why (0 = closed by the node). */
bool connection_send(struct node_connection *connection);
/* Reads some or all of the available input. Returns as connection_send does. */
bool connection_receive(struct node_connection *connection);

#endif
