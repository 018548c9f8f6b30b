/* Socket addresses of the textual ones of base/text/address.h. */
#ifndef Q_NET_ADDRESS_H
#define Q_NET_ADDRESS_H

#include "base/text/address.h"

#include <sys/socket.h>

#define ADDRESS_TEXT_SIZE_MAX 64 /* A numeric address with port and terminator. */

/* Looks the host up; blocks, so only for the own listeners at start. False: no such host.
 * [::] serves both families, and gives 0.0.0.0 on a machine without IPv6. */
bool address_resolve(const struct address *address, struct sockaddr_storage *out_socket_address);

/* A socket on [::] reports its IPv4 clients as ::ffff:10.0.0.1. This makes that 10.0.0.1. */
void address_unmap(struct sockaddr_storage *socket_address);

bool address_is_loopback(const struct sockaddr_storage *socket_address);

/* 0.0.0.0 or [::]: every interface, and no address that anybody could be told. */
bool address_is_wildcard(const struct sockaddr_storage *socket_address);

/* Of a host as it is written; neither asks a name server. */
bool address_is_numeric(const char *host);
bool address_names_wildcard(const char *host);

/* "10.0.0.1:7480", "[::1]:7480"; "?" for anything that is not IP. `out` has
 * ADDRESS_TEXT_SIZE_MAX bytes. */
void address_print(const struct sockaddr_storage *socket_address, char *out);

#endif
