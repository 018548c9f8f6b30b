/* One wildcard address for machines with and without IPv6. */
#include "harness/test.h"
#include "net/address.h"

#include <errno.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool has_ipv6;

/* Replaces the C library's, and is that of a kernel with or without IPv6. */
int socket(int domain, int type, int protocol) /* NOLINT(readability-inconsistent-*) */
{
    if (domain == AF_INET6 && !has_ipv6) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    return (int)syscall(SYS_socket, domain == AF_INET6 ? AF_INET : domain, type, protocol);
}

static bool resolves_to(const char *text, const char *expected)
{
    struct address address;
    struct sockaddr_storage where;
    char printed[ADDRESS_TEXT_SIZE_MAX];
    if (!address_parse(text, &address) || !address_resolve(&address, &where)) {
        return false;
    }
    address_unmap(&where);
    address_print(&where, printed);
    return strcmp(printed, expected) == 0;
}

TEST(only_the_wildcard_falls_back_to_ipv4)
{
    has_ipv6 = true;
    EXPECT(resolves_to("[::]:7480", "[::]:7480"));
    has_ipv6 = false;
    EXPECT(resolves_to("[::]:7480", "0.0.0.0:7480"));
    EXPECT(resolves_to("[::1]:7480", "[::1]:7480"));
}

TEST(a_mapped_address_is_printed_as_ipv4)
{
    EXPECT(resolves_to("[::ffff:10.0.0.1]:7480", "10.0.0.1:7480"));
    EXPECT(resolves_to("[fd00::ffff:a00:1]:7480", "[fd00::ffff:a00:1]:7480"));
}
