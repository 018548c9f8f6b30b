/* A Redis or Valkey server that a command talks to besides the cluster, with its own login and TLS.
 */
#ifndef Q_CLI_REDIS_PEER_H
#define Q_CLI_REDIS_PEER_H

#include "base/url.h"
#include "cli/resp_connection.h"

#define REDIS_PEER_ERROR_SIZE 700

struct redis_peer {
    struct url url;            /* With the port, the user and the password that count. */
    struct transport_tls *tls; /* Owned; NULL = plain. */
    int timeout_ms;            /* Of each answer. */
};

/* Connects to `address`, which is the peer or another server of its cluster, and logs in. NULL:
 * `error` says why. The caller owns the result. */
struct resp_connection *redis_peer_connect(const struct redis_peer *peer,
                                           const struct address *address,
                                           char error[REDIS_PEER_ERROR_SIZE]);
/* Has a command of up to 4 words, separated by blanks, answered. False: there was no answer, or it
 * is an error; `error` says which. */
bool redis_peer_ask(const struct redis_peer *peer,
                    struct resp_connection *connection,
                    const char *command,
                    char error[REDIS_PEER_ERROR_SIZE]);

#endif
