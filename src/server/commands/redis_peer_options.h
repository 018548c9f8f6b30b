/* The operand and flags that name a Redis or Valkey server. */
#ifndef Q_SERVER_COMMANDS_REDIS_PEER_OPTIONS_H
#define Q_SERVER_COMMANDS_REDIS_PEER_OPTIONS_H

#include "base/text/url.h"
#include "cli/connect/cluster_client.h"
#include "cli/import/redis/source.h"
#include "server/config/options.h"

/* Must not be copied: `options` borrows from the other members. */
struct redis_peer {
    struct url url;            /* With the effective port, user and password. */
    struct transport_tls *tls; /* Owned; NULL = plain. */
    char address[ADDRESS_SIZE_MAX];
    struct import_redis_options options; /* For database 0. */
};

/* `role` is "source" or "target". */
/* clang-format off */
#define REDIS_PEER_OPTIONS(role)                                                                   \
    {"user", OPTION_TEXT, false, "", "user name at the " role, 0, 0, NULL},                        \
    {"password", OPTION_TEXT, false, "",                                                           \
     "password at the " role "; $REDISCLI_AUTH keeps it out of the process list", 0, 0, NULL},     \
    {role "-tls-ca", OPTION_PATH, false, "", "CA of a rediss:// " role "; default the system's",   \
     0, 0, NULL},                                                                                  \
    {role "-tls-cert", OPTION_PATH, false, "", "client certificate for the " role, 0, 0, NULL},    \
    {role "-tls-key", OPTION_PATH, false, "", "private key of that certificate", 0, 0, NULL}
/* clang-format on */

/* Reads the first operand and REDIS_PEER_OPTIONS. Returns false after printing a usage error. The
 * caller frees out_peer->tls. */
bool redis_peer_options_read(const struct options *options,
                             const struct cluster_client *client,
                             const char *role,
                             struct redis_peer *out_peer);

#endif
