/* A blocking RESP client connection to a node or a Redis server. Commands are sent one at a time or
 * pipelined, each with a deadline.
 *
 * A reply is a flat list of items: an array is one item with its count, followed by the items of
 * its elements.
 */
#ifndef Q_CLI_CONNECT_RESP_CONNECTION_H
#define Q_CLI_CONNECT_RESP_CONNECTION_H

#include "base/os/buf.h"
#include "client/transport.h"
#include "db/reply_outcome.h"
#include "wire/resp_reply.h"

#include <stdbool.h>

/* The most items in one reply; longer replies are refused. */
#define RESP_ITEMS_MAX 1000000

struct resp_connection {
    struct transport transport;
    char address[300];             /* For messages. */
    struct buf in;                 /* Owned: the last reply, and any bytes received after it. */
    size_t reply_size;             /* The size of the last reply in `in`. */
    struct resp_reply_item *items; /* Owned; their bytes are borrowed until the next reply. */
    size_t item_count;
    size_t item_room;
};

/* Connects to `address` (host:port), logs in (cli/connect/credentials.h), and selects `keyspace`, a
 * name or number, unless that is NULL. The login may take up to a minute, as long as the node
 * answers other connections within the timeout.
 *
 * On Q_OK, the caller frees *out_connection with resp_connection_free. Otherwise it is NULL and
 * `error` has a message: Q_EUNAVAILABLE if nothing answers at the address, Q_EINVAL for an invalid
 * address or a keyspace that does not exist.
 */
int resp_connection_open(const char *address,
                         const char *keyspace,
                         int timeout_ms,
                         struct resp_connection **out_connection,
                         char *error,
                         size_t error_size);
/* Like resp_connection_open, without logging in or selecting a keyspace. */
int resp_connection_dial(const char *address,
                         int timeout_ms,
                         struct resp_connection **out_connection,
                         char *error,
                         size_t error_size);
/* Like resp_connection_dial, for a server that is not a node: uses `tls`, or no TLS if that is
 * NULL. */
int resp_connection_dial_with(const char *address,
                              const struct transport_tls *tls,
                              int timeout_ms,
                              struct resp_connection **out_connection,
                              char *error,
                              size_t error_size);
/* Accepts NULL. */
void resp_connection_free(struct resp_connection *connection);

/* Sends a command and reads its reply into connection->items, which then has at least one item.
 * Returns Q_EUNKNOWN if no whole reply came in time, so the command may have taken effect;
 * Q_EPROTO; or Q_ETOOBIG for too many items. After any error the connection is unusable. */
int resp_connection_ask(struct resp_connection *connection,
                        const struct bytes *words,
                        size_t count,
                        int timeout_ms);

/* Runs a command that sets up a new connection. An error reply counts as a failure. The results and
 * `error` are as for resp_connection_open. */
int resp_connection_prepare(struct resp_connection *connection,
                            const struct bytes *words,
                            size_t count,
                            int timeout_ms,
                            char *error,
                            size_t error_size);
/* Runs SELECT with resp_connection_prepare. */
int resp_connection_select(struct resp_connection *connection,
                           const char *keyspace,
                           int timeout_ms,
                           char *error,
                           size_t error_size);

/* Sends commands that resp_command has encoded. resp_connection_next then reads their replies in
 * order. Earlier replies that were not read are dropped. Returns Q_OK or Q_EUNKNOWN. */
int resp_connection_send(struct resp_connection *connection, struct bytes commands, int timeout_ms);
/* Reads the next reply. The results are as for resp_connection_ask. */
int resp_connection_next(struct resp_connection *connection, int timeout_ms);
/* Waits for the start of an unrequested reply, such as a published message. Returns Q_OK if
 * resp_connection_next can read it, Q_EAGAIN if none came in time, or Q_EUNAVAILABLE. */
int resp_connection_wait(struct resp_connection *connection, int timeout_ms);

/* Whether the last reply is an error that begins with `prefix`. */
bool resp_connection_failed(const struct resp_connection *connection, const char *prefix);
/* Returns what a node's last reply says about the outcome of its request. */
enum reply_outcome resp_connection_outcome(const struct resp_connection *connection);
/* Whether the last reply is an error after which the same node may accept the request. The request
 * may have taken effect, so it must be safe to repeat. */
bool resp_connection_may_retry(const struct resp_connection *connection);

#endif
