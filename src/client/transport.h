/* A TCP connection from a client to a server that never blocks, except to look up a host name.
 *
 * libquorate, the subcommands and the load generator open, read and write their connections only
 * through this module. It allocates nothing that can end the process.
 */
#ifndef Q_CLIENT_TRANSPORT_H
#define Q_CLIENT_TRANSPORT_H

#include "base/bytes.h"

#include <sys/types.h>

struct transport {
    int fd; /* For poll and epoll; -1 = none. */
    bool is_connected;
    const char *address;        /* Borrowed until it is connected. */
    struct addrinfo *addresses; /* Owned. Those that the name has, */
    struct addrinfo *next;      /* ... and the one to try next; NULL = none is left. */
};

/* Begins to connect to HOST:PORT; when `fd` is writable, call transport_advance. Q_OK; Q_EINVAL,
 * Q_EUNAVAILABLE: `error` says why. In every case the caller calls transport_close. */
int transport_open(struct transport *transport, const char *address, char *error, size_t size);
void transport_close(struct transport *transport);

/* The attempt has succeeded, or has failed and the next address is tried, with a new `fd`. False
 * when there is none left. */
bool transport_advance(struct transport *transport, char *error, size_t size);
/* Gives up the address being tried, because of `reason`, an errno. As transport_advance. */
bool transport_try_next(struct transport *transport, int reason, char *error, size_t size);

/* Both return how many bytes they moved, 0 when they would have to wait, or -1 when the connection
 * has failed: errno says why, and is 0 if the server closed it. */
ssize_t transport_write(struct transport *transport, struct bytes bytes);
ssize_t transport_read(struct transport *transport, uint8_t *memory, size_t size);

#endif
