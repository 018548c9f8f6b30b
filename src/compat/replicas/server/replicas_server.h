/* Runs the replica manager's process for the profile `replicas`: listener, event loop and
 * shutdown. */
#ifndef Q_COMPAT_REPLICAS_SERVER_REPLICAS_SERVER_H
#define Q_COMPAT_REPLICAS_SERVER_REPLICAS_SERVER_H

#include "compat/replicas/server/replicas_host.h"
#include "net/address.h"
#include "server/config/http_hosts.h"

struct replicas_config {
    struct address listen;
    char http_hosts[HTTP_HOSTS_SIZE]; /* For struct front. */
    const char *token;
    const char *probe_socket; /* Empty = none. */
    char directory[PATH_MAX]; /* Absolute. */
    size_t node_count;
    size_t connections_max;
    char *const *flags; /* For each node. */
    size_t flag_count;
};

/* Serves until SIGTERM or SIGINT, then returns Q_OK. If it cannot start, returns Q_ELOCKED,
 * Q_EEXIST (the port is in use), Q_EINVAL or Q_EIO, with a sentence in `error`. */
int replicas_serve(const struct replicas_config *config, char *error, size_t error_size);

#endif
