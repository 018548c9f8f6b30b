/* A kept connection to a node, or to a Redis server, for commands whose replies are looked into:
 * one at a time, or many that are sent together.
 *
 * Blocking, with a deadline for each command. A reply is a flat list of items: an array is an item
 * with its count, and what it holds follows.
 */
#ifndef Q_CLI_CONNECT_RESP_CONNECTION_H
#define Q_CLI_CONNECT_RESP_CONNECTION_H

#include "base/os/buf.h"
#include "client/transport.h"
#include "db/reply_outcome.h"
#include "wire/resp_reply.h"

#include <stdbool.h>

/* Of one reply; longer ones are refused. */
#define RESP_ITEMS_MAX 1000000

struct resp_connection {
    struct transport transport;
    char address[300];             /* For messages. */
    struct buf in;                 /* Owned: the last reply, and what came behind it. */
    size_t reply_size;             /* Of the last reply. */
    struct resp_reply_item *items; /* Owned; their bytes are borrowed until the next reply. */
    size_t item_count;
    size_t item_room;
    bool has_option_prefix; /* Set by resp_connection_negotiate_options. */
};

/* Connects to `address` (host:port), logs in (cli/connect/credentials) and chooses the keyspace of
 * that name or number, unless that is NULL. Q_OK: the caller owns *out_connection:
 * resp_connection_free. Else it is NULL, and `error` says why: Q_EUNAVAILABLE, nobody answers
 * there; Q_EINVAL, there is no such address, or no such keyspace yet. The login may take up to a
 * minute, while the node answers other connections within the timeout. */
int resp_connection_open(const char *address,
                         const char *keyspace,
                         int timeout_ms,
                         struct resp_connection **out_connection,
                         char *error,
                         size_t error_size);
/* The same without logging in and choosing a keyspace. */
int resp_connection_dial(const char *address,
                         int timeout_ms,
                         struct resp_connection **out_connection,
                         char *error,
                         size_t error_size);
/* As resp_connection_dial, to a server that is no node: with `tls`, or plain if that is NULL. */
int resp_connection_dial_with(const char *address,
                              const struct transport_tls *tls,
                              int timeout_ms,
                              struct resp_connection **out_connection,
                              char *error,
                              size_t error_size);
/* NULL is fine. */
void resp_connection_free(struct resp_connection *connection);

/* Has a command answered: the reply is in connection->items, at least one. Q_EUNKNOWN: no whole
 * reply came in time, and it may have been done; Q_EPROTO, Q_ETOOBIG (items). After any of these
 * the connection is of no more use. */
int resp_connection_ask(struct resp_connection *connection,
                        const struct bytes *words,
                        size_t count,
                        int timeout_ms);

/* Has a command answered that sets a new connection up. An error reply fails it too; results and
 * `error` as of resp_connection_open. */
int resp_connection_prepare(struct resp_connection *connection,
                            const struct bytes *words,
                            size_t count,
                            int timeout_ms,
                            char *error,
                            size_t error_size);
/* The same for SELECT. */
int resp_connection_select(struct resp_connection *connection,
                           const char *keyspace,
                           int timeout_ms,
                           char *error,
                           size_t error_size);

/* Sends commands that resp_command has written; each then has its reply by resp_connection_next, in
 * their order. Replies that were not taken before are dropped. Q_OK or Q_EUNKNOWN. */
int resp_connection_send(struct resp_connection *connection, struct bytes commands, int timeout_ms);
/* As resp_connection_ask, for the next reply. */
int resp_connection_next(struct resp_connection *connection, int timeout_ms);
/* Waits for the start of a reply that nobody asked for, such as a published message. Q_OK: take it
 * with resp_connection_next; Q_EAGAIN: none came in time; Q_EUNAVAILABLE. */
int resp_connection_wait(struct resp_connection *connection, int timeout_ms);

/* Turns trailing options off if the node can, and sets connection->has_option_prefix accordingly.
 * From then on options must be written by resp_command_with_options. Results as for
 * resp_connection_ask. */
int resp_connection_negotiate_options(struct resp_connection *connection, int timeout_ms);
/* Appends a command that takes options, and the words of its options: as a Q.WITH prefix, or
 * trailing for nodes of 0.1.0, which may also take the end of `words` for options. */
void resp_command_with_options(struct buf *out,
                               bool has_option_prefix,
                               const struct bytes *options,
                               size_t option_count,
                               const struct bytes *words,
                               size_t count);

/* Whether the last reply is an error that begins with `prefix`. */
bool resp_connection_failed(const struct resp_connection *connection, const char *prefix);
/* What a node's last reply says about its request. */
enum reply_outcome resp_connection_outcome(const struct resp_connection *connection);
/* Whether the last reply is an error after which the same node may accept the request. The request
 * may have taken effect, so it must be safe to repeat. */
bool resp_connection_may_retry(const struct resp_connection *connection);

#endif
