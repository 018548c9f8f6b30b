/* Doors for RESP clients: where each listens, under which address clients are told of it, and
 * whether it answers MOVED.
 *
 * The setting `listen` is the listener "client", which every node has. `listener` adds others, or
 * says more of that one:
 *
 *   name=public,listen=10.0.0.1:7490,advertise=db1.example:7490,moved=always
 *
 * A listener of the same name on another node is the same door: a client that came in by "public"
 * is told the "public" addresses of all nodes.
 */
#ifndef Q_SERVER_CONFIG_LISTENER_CONFIG_H
#define Q_SERVER_CONFIG_LISTENER_CONFIG_H

#include "front/session.h"
#include "net/address.h"
#include "server/config/options.h"

/* HTTP has two more: LISTENER_HTTP, and a profile's. */
#define RESP_LISTENERS_MAX (LISTENERS_MAX - 2)
#define LISTENER_HTTP      "http"

struct listener_config {
    char name[LISTENER_NAME_SIZE];
    struct address listen;
    struct address advertise; /* Never a wildcard. Port 0: the one that was bound. */
    enum moved_rule moved;
    bool is_standalone;    /* mode=standalone. */
    bool ignores_trailing; /* trailing-options=off. */
};

/* Fills the list: the default listener first. `own` is the host by which other nodes reach this
 * one; it stands in where a listener takes all interfaces and says no address. False: `error` says
 * what is wrong and what to do. */
bool listeners_from_options(const struct options *options,
                            const char *own,
                            struct listener_config out[RESP_LISTENERS_MAX],
                            size_t *out_count,
                            char *error,
                            size_t error_size);

#endif
