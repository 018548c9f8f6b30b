/* A TCP relay on loopback that delays both directions of each connection by a fixed time.
 *
 * usage: delay_relay MICROSECONDS PORT TARGET_PORT [PORT TARGET_PORT ...]
 *
 * All numbers are from 1 to 65535.
 *
 * It needs neither root nor netem, and costs one read and one write for whatever arrives together.
 * The delay is constant, so one queue holds all data in the order in which it is due. Writes block:
 * the relay is for peers that keep reading. Prints "ready" when it listens.
 */
#include "base/os/buf.h"
#include "base/os/clock.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#define FDS_MAX   128
#define READ_SIZE ((size_t)256 * 1024)

/* In the queue, `size` bytes follow it. Size 0 closes the socket. */
struct chunk {
    uint64_t due_us;
    size_t size;
    int fd;
};

/* The arrays are indexed by descriptor. */
struct relay {
    uint64_t delay_us;
    struct pollfd watched[FDS_MAX];
    size_t watched_count;
    uint16_t target_ports[FDS_MAX]; /* Not 0 for a listener. */
    int partners[FDS_MAX];
    struct buf queue;
    uint8_t in[READ_SIZE];
};

static void must(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "delay_relay: %s: %s\n", what, strerror(errno));
        exit(1);
    }
}

static uint16_t number_of(const char *text)
{
    int64_t number = 0;
    errno = EINVAL;
    must(bytes_to_int64(bytes_of_text(text), &number) && number > 0 && number <= UINT16_MAX, text);
    return (uint16_t)number;
}

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static int new_socket(void)
{
    const int yes = 1;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    must(fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
             setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes) == 0,
         "socket");
    return fd;
}

static void watch(struct relay *relay, int fd)
{
    must(fd >= 0 && fd < FDS_MAX, "one more connection");
    relay->watched[fd] = (struct pollfd){.fd = fd, .events = POLLIN};
    if ((size_t)fd >= relay->watched_count) {
        relay->watched_count = (size_t)fd + 1;
    }
}

static void listen_on(struct relay *relay, const char *port, const char *target_port)
{
    const int fd = new_socket();
    const struct sockaddr_in address = loopback(number_of(port));
    must(bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 && listen(fd, 16) == 0,
         port);
    watch(relay, fd);
    relay->target_ports[fd] = number_of(target_port);
}

static void accept_one(struct relay *relay, int listener)
{
    const int client = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    const int server = new_socket();
    const struct sockaddr_in address = loopback(relay->target_ports[listener]);
    if (client < 0 || connect(server, (const struct sockaddr *)&address, sizeof address) != 0) {
        (void)close(client);
        (void)close(server);
        return;
    }
    watch(relay, client);
    watch(relay, server);
    relay->partners[client] = server;
    relay->partners[server] = client;
}

static void enqueue(struct relay *relay, int fd, size_t size)
{
    const struct chunk chunk = {clock_monotonic_us() + relay->delay_us, size, fd};
    buf_append(&relay->queue, bytes_of(&chunk, sizeof chunk));
    buf_append(&relay->queue, bytes_of(relay->in, size));
}

static void receive(struct relay *relay, int fd)
{
    const int partner = relay->partners[fd];
    const ssize_t size = read(fd, relay->in, READ_SIZE);
    if (size > 0) {
        enqueue(relay, partner, (size_t)size);
        return;
    }
    relay->watched[fd] = relay->watched[partner] = (struct pollfd){.fd = -1};
    enqueue(relay, fd, 0);
    enqueue(relay, partner, 0);
}

/* Returns the microseconds until the next chunk is due, or 0 when the queue is empty. */
static uint64_t send_due(struct relay *relay)
{
    while (buf_size(&relay->queue) > 0) {
        const uint8_t *head = buf_bytes(&relay->queue).data;
        struct chunk chunk;
        memcpy(&chunk, head, sizeof chunk);
        const uint64_t now_us = clock_monotonic_us();
        if (chunk.due_us > now_us) {
            return chunk.due_us - now_us;
        }
        if (chunk.size == 0) {
            (void)close(chunk.fd);
        } else { /* The next read notices a broken connection. */
            (void)send(chunk.fd, head + sizeof chunk, chunk.size, MSG_NOSIGNAL);
        }
        buf_trim(&relay->queue, sizeof chunk + chunk.size);
    }
    return 0;
}

static void serve(struct relay *relay)
{
    const uint64_t wait_us = send_due(relay);
    const struct timespec wait = {(time_t)(wait_us / 1000000), (long)(wait_us % 1000000 * 1000)};
    if (ppoll(relay->watched, relay->watched_count, wait_us > 0 ? &wait : NULL, NULL) <= 0) {
        return;
    }
    for (int fd = 0; (size_t)fd < relay->watched_count; fd++) {
        if (relay->watched[fd].revents != 0 && relay->target_ports[fd] != 0) {
            accept_one(relay, fd);
        } else if (relay->watched[fd].revents != 0) {
            receive(relay, fd);
        }
    }
}

int main(int argc, char **argv)
{
    static struct relay relay;
    if (argc < 4 || argc % 2 != 0) {
        (void)fputs("usage: delay_relay MICROSECONDS PORT TARGET_PORT...\n", stderr);
        return 2;
    }
    relay.delay_us = number_of(argv[1]);
    must(prctl(PR_SET_TIMERSLACK, 1UL) == 0, "timer slack");
    for (size_t i = 0; i < FDS_MAX; i++) {
        relay.watched[i].fd = -1;
    }
    for (int i = 2; i < argc; i += 2) {
        listen_on(&relay, argv[i], argv[i + 1]);
    }
    must(puts("ready") >= 0 && fflush(stdout) == 0, "standard output");
    for (;;) {
        serve(&relay);
    }
}
