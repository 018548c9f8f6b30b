/* Parses the settings of RESP listeners: where each listens, which address it advertises to
 * clients, and whether it answers MOVED.
 *
 * The setting `listen` defines the listener "client", which every node has. `listener` adds other
 * listeners, or sets options of "client":
 *   name=public,listen=10.0.0.1:7490,advertise=db1.example:7490,moved=always
 *
 * `name=http,advertise=...` gives the advertised address of the HTTP port, and `published=...` a
 * second one, for browsers outside the nodes' network.
 *
 * Listeners with the same name on different nodes belong together: a client that connects through
 * "public" is told the "public" addresses of all nodes.
 */
#ifndef Q_SERVER_CONFIG_LISTENER_CONFIG_H
#define Q_SERVER_CONFIG_LISTENER_CONFIG_H

#include "front/session/session.h"
#include "net/address.h"
#include "net/listener/unix_socket.h"
#include "server/config/options_private.h"

/* Two of a node's listeners are reserved for HTTP: LISTENER_HTTP, and a profile's. */
#define RESP_LISTENERS_MAX (LISTENERS_MAX - 2)
#define LISTENER_HTTP      "http"

struct listener_config {
    char name[LISTENER_NAME_SIZE];
    struct address listen;
    struct address advertise; /* Never a wildcard. Port 0: the one that was bound. */
    enum moved_rule moved;
    enum listener_mode mode;
    /* For LISTENER_SENTINEL: the index of the listener whose address it reports as the master's. */
    size_t master;
    bool ignores_trailing; /* trailing-options=off. */
    bool names_redis;      /* hello=redis. */
    bool is_optional;      /* The node goes on without it if its port is taken. Only the last. */
    uint16_t unix_mode;
    char unix_path[UNIX_PATH_SIZE_MAX]; /* Empty = it has no Unix socket. */
};

/* The addresses that `name=http` gives. One with an empty host was not given. */
struct http_addresses {
    struct address advertise;
    struct address published;
};

/* Returns the address that a listener advertises by default, which is the one it listens on. A
 * listener on all interfaces advertises `own`, the host by which other nodes reach this one, or the
 * machine's name if `own` is loopback or a wildcard. No name is looked up, because on this machine
 * it may resolve to loopback, or not resolve yet. */
struct address listener_default_advertise(const struct address *listen, const char *own);

/* Fills the list, the default listener first. `out_http` must be zeroed. After false, `error` says
 * what is wrong and what to do. */
bool listeners_from_options(const struct options *options,
                            const char *own,
                            struct listener_config out[RESP_LISTENERS_MAX],
                            size_t *out_count,
                            struct http_addresses *out_http,
                            struct option_error error);

#endif
