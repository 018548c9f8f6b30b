#include "net/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

static bool resolve_host(const char *host,
                         uint16_t number,
                         int flags,
                         struct sockaddr_storage *out_socket_address)
{
    const struct addrinfo hints = {.ai_flags = flags, .ai_socktype = SOCK_STREAM};
    char port[8];
    (void)snprintf(port, sizeof port, "%u", (unsigned)number);
    struct addrinfo *found = NULL;
    if (getaddrinfo(host, port, &hints, &found) != 0) {
        return false;
    }
    *out_socket_address = (struct sockaddr_storage){0};
    memcpy(out_socket_address, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return true;
}

/* Whether the kernel was built or booted without IPv6, or a sandbox forbids it. */
static bool lacks_ipv6(void)
{
    const int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return errno == EAFNOSUPPORT;
    }
    (void)close(fd);
    return false;
}

bool address_resolve(const struct address *address, struct sockaddr_storage *out_socket_address)
{
    if (!resolve_host(address->host, address->port, 0, out_socket_address)) {
        return false;
    }
    if (out_socket_address->ss_family == AF_INET6 && address_is_wildcard(out_socket_address) &&
        lacks_ipv6()) {
        return resolve_host("0.0.0.0", address->port, AI_NUMERICHOST, out_socket_address);
    }
    return true;
}

void address_unmap(struct sockaddr_storage *socket_address)
{
    struct sockaddr_in6 v6;
    memcpy(&v6, socket_address, sizeof v6);
    if (v6.sin6_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&v6.sin6_addr)) {
        struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = v6.sin6_port};
        memcpy(&v4.sin_addr, &v6.sin6_addr.s6_addr[12], sizeof v4.sin_addr);
        memcpy(socket_address, &v4, sizeof v4);
    }
}

bool address_is_loopback(const struct sockaddr_storage *socket_address)
{
    if (socket_address->ss_family == AF_INET) {
        const struct sockaddr_in *v4 = (const void *)socket_address;
        return ntohl(v4->sin_addr.s_addr) >> 24 == 127;
    }
    const struct sockaddr_in6 *v6 = (const void *)socket_address;
    return socket_address->ss_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
}

bool address_is_wildcard(const struct sockaddr_storage *socket_address)
{
    if (socket_address->ss_family == AF_INET) {
        const struct sockaddr_in *v4 = (const void *)socket_address;
        return v4->sin_addr.s_addr == htonl(INADDR_ANY);
    }
    const struct sockaddr_in6 *v6 = (const void *)socket_address;
    return socket_address->ss_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr);
}

bool address_is_numeric(const char *host)
{
    struct sockaddr_storage where;
    return resolve_host(host, 0, AI_NUMERICHOST, &where);
}

bool address_names_wildcard(const char *host)
{
    struct sockaddr_storage where;
    return resolve_host(host, 0, AI_NUMERICHOST, &where) && address_is_wildcard(&where);
}

void address_print(const struct sockaddr_storage *socket_address, char *out)
{
    char host[INET6_ADDRSTRLEN] = "?";
    if (socket_address->ss_family == AF_INET) {
        const struct sockaddr_in *v4 = (const void *)socket_address;
        (void)inet_ntop(AF_INET, &v4->sin_addr, host, sizeof host);
        (void)snprintf(out, ADDRESS_TEXT_SIZE_MAX, "%s:%u", host, ntohs(v4->sin_port));
    } else if (socket_address->ss_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const void *)socket_address;
        (void)inet_ntop(AF_INET6, &v6->sin6_addr, host, sizeof host);
        (void)snprintf(out, ADDRESS_TEXT_SIZE_MAX, "[%s]:%u", host, ntohs(v6->sin6_port));
    } else if (socket_address->ss_family == AF_UNIX) {
        const struct sockaddr_un *local = (const void *)socket_address;
        (void)snprintf(out, ADDRESS_TEXT_SIZE_MAX, "%.*s:0", ADDRESS_TEXT_SIZE_MAX - 3,
                       local->sun_path);
    } else {
        (void)snprintf(out, ADDRESS_TEXT_SIZE_MAX, "?");
    }
}
