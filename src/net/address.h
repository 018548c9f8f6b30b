/* Converts between the textual addresses of base/text/address.h and socket addresses. */
#ifndef Q_NET_ADDRESS_H
#define Q_NET_ADDRESS_H

#include "base/text/address.h"

#include <sys/socket.h>

#define ADDRESS_TEXT_SIZE_MAX 64 /* A numeric address with port and terminator. */

/* Resolves the host. This blocks, so use it only for the node's own listeners at startup. Returns
 * false if there is no such host. [::] serves both IPv4 and IPv6, and resolves to 0.0.0.0 on a
 * machine without IPv6. */
bool address_resolve(const struct address *address, struct sockaddr_storage *out_socket_address);

/* Converts ::ffff:10.0.0.1, which is how a socket on [::] reports an IPv4 client, to 10.0.0.1. */
void address_unmap(struct sockaddr_storage *socket_address);

bool address_is_loopback(const struct sockaddr_storage *socket_address);

/* Whether it is 0.0.0.0 or [::], which stand for every interface and cannot be advertised to
 * others. */
bool address_is_wildcard(const struct sockaddr_storage *socket_address);

/* These two examine the host as it is written; neither asks a name server. */
bool address_is_numeric(const char *host);
bool address_names_wildcard(const char *host);

/* Prints "10.0.0.1:7480" or "[::1]:7480", "PATH:0" for a Unix socket, and "?" for anything else.
 * `out` has ADDRESS_TEXT_SIZE_MAX bytes. */
void address_print(const struct sockaddr_storage *socket_address, char *out);

#endif
