/* Doors for RESP clients: where each listens, under which address clients are told of it, and
 * whether it answers MOVED.
 *
 * The setting `listen` is the listener "client", which every node has. `listener` adds others, or
 * says more of that one:
 *
 *   name=public,listen=10.0.0.1:7490,advertise=db1.example:7490,moved=always
 *
 * `name=http,advertise=...` gives the advertised address of the HTTP port.
 *
 * A listener of the same name on another node is the same door: a client that came in by "public"
 * is told the "public" addresses of all nodes.
 */
#ifndef Q_SERVER_CONFIG_LISTENER_CONFIG_H
#define Q_SERVER_CONFIG_LISTENER_CONFIG_H

#include "front/session/session.h"
#include "net/address.h"
#include "net/listener/unix_socket.h"
#include "server/config/options_private.h"

/* HTTP has two more: LISTENER_HTTP, and a profile's. */
#define RESP_LISTENERS_MAX (LISTENERS_MAX - 2)
#define LISTENER_HTTP      "http"

struct listener_config {
    char name[LISTENER_NAME_SIZE];
    struct address listen;
    struct address advertise; /* Never a wildcard. Port 0: the one that was bound. */
    enum moved_rule moved;
    enum listener_mode mode;
    /* LISTENER_SENTINEL: the place of the listener whose address it gives for the master. */
    size_t master;
    bool ignores_trailing; /* trailing-options=off. */
    bool names_redis;      /* hello=redis. */
    uint16_t unix_mode;
    char unix_path[UNIX_PATH_SIZE_MAX]; /* Empty = it has no Unix socket. */
};

/* What a listener advertises unless it is told: its own address. One on all interfaces advertises
 * `own`, the host by which other nodes reach this one, or the machine's name if that is of no use
 * to other hosts. No name is looked up: here it may resolve to loopback, or not yet at all. */
struct address listener_default_advertise(const struct address *listen, const char *own);

/* Fills the list: the default listener first. `out_http_advertise` must be zero, and stays so
 * unless it is given. False: `error` says what is wrong and what to do. */
bool listeners_from_options(const struct options *options,
                            const char *own,
                            struct listener_config out[RESP_LISTENERS_MAX],
                            size_t *out_count,
                            struct address *out_http_advertise,
                            struct option_error error);

#endif
