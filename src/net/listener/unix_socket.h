/* Creates the socket file of a listener. */
#ifndef Q_NET_LISTENER_UNIX_SOCKET_H
#define Q_NET_LISTENER_UNIX_SOCKET_H

#include <stdint.h>

/* Including the terminator, as in struct sockaddr_un. */
#define UNIX_PATH_SIZE_MAX 108

/* Binds a socket to `path` with the permissions `mode`. Replaces a socket file on which nobody
 * listens, but no other file. Returns the descriptor, or minus errno. The caller removes the
 * file. */
int unix_socket_bind(const char *path, uint16_t mode);

#endif
