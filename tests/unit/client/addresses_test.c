/* libquorate where a host name has several addresses, and nobody answers at the first. */
#include "harness/fake_server.h"
#include "harness/test.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <quorate/quorate.h>
#include <sys/socket.h>
#include <unistd.h>

static struct fake_server node;
static struct sockaddr_in addresses[2];
static struct addrinfo found[2];

/* In place of the C library's: every name has both addresses.
 * NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): its names are reserved. */
int getaddrinfo(const char *name,
                const char *service,
                const struct addrinfo *hints,
                struct addrinfo **out_found)
{
    (void)name;
    (void)service;
    (void)hints;
    *out_found = &found[0];
    return 0;
}

void freeaddrinfo(struct addrinfo *unused)
{
    (void)unused;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */

static int open_socket(void)
{
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    REQUIRE(fd >= 0);
    return fd;
}

/* A listener whose queue is full drops whoever knocks, as a network does that leads nowhere. */
static void open_black_hole(struct sockaddr_in *address, int out_fds[3])
{
    socklen_t size = sizeof *address;
    *address =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}};
    out_fds[0] = open_socket();
    REQUIRE(bind(out_fds[0], (struct sockaddr *)address, size) == 0 && listen(out_fds[0], 0) == 0);
    REQUIRE(getsockname(out_fds[0], (struct sockaddr *)address, &size) == 0);
    for (int i = 1; i < 3; i++) {
        out_fds[i] = open_socket();
        (void)connect(out_fds[i], (struct sockaddr *)address, size);
    }
}

static void on_answer(struct quorate *db,
                      int result,
                      const struct quorate_reply *reply,
                      void *context)
{
    (void)db;
    (void)reply;
    *(int *)context = result;
}

TEST(a_node_is_reached_at_the_second_address_when_the_first_leads_nowhere)
{
    int black_hole[3];
    int result = 1;
    struct quorate *db = NULL;
    const struct quorate_bytes words[] = {quorate_text("GET"), quorate_text("a")};
    fake_server_init(&node, fake_server_usual, NULL);
    open_black_hole(&addresses[0], black_hole);
    addresses[1] = addresses[0];
    addresses[1].sin_port = htons((uint16_t)node.port);
    for (int i = 0; i < 2; i++) {
        found[i] = (struct addrinfo){.ai_family = AF_INET,
                                     .ai_addr = (struct sockaddr *)&addresses[i],
                                     .ai_addrlen = sizeof addresses[i],
                                     .ai_next = i == 0 ? &found[1] : NULL};
    }
    EXPECT(quorate_open("two.example:1", &db) == QUORATE_OK);
    EXPECT(quorate_send(db, words, 2, NULL, on_answer, &result) == QUORATE_OK);
    while (quorate_poll(db, 1) > 0) { /* At most for the request's time-out. */
        fake_server_serve(&node);
    }
    EXPECT(result == QUORATE_OK);
    quorate_close(db);
    for (int i = 0; i < 3; i++) {
        (void)close(black_hole[i]);
    }
    fake_server_deinit(&node);
}
