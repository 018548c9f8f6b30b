/* The floor: what the machine allows a server that does nothing but the unavoidable.
 *
 * usage: floor echo PORT VALUE_SIZE       answers at once: GET with a value, the rest with +OK
 *        floor read PORT VALUE_SIZE       a value, after a round trip to one follower; no disk
 *        floor log PORT NODES DIRECTORY   +OK once the request is on the disks of a majority
 *
 * `log` is 1 or 3 processes, joined by TCP on loopback. What the leader reads in one turn of its
 * loop is one batch. It sends the batch to the followers before its own write and fdatasync, and
 * does not wait for them before it begins the next. A follower appends all that has come, syncs,
 * and acknowledges a count of bytes. Files are filled with zeros beforehand and used as rings, so
 * that a sync has no metadata to write. There is no store, no checksum and no election, and of a
 * request only the lengths are read, which are trusted.
 *
 * Prints "ready" and the ids of its processes. Followers end when the leader does.
 */
#include "base/os/buf.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#define FDS_MAX       4096
#define EVENTS_MAX    1024
#define FOLLOWERS_MAX 2
#define READ_SIZE     ((size_t)256 * 1024)
#define RING_SIZE     ((size_t)64 * 1024 * 1024)

struct log {
    int fd; /* -1: bytes are only counted. */
    size_t offset;
    uint64_t durable; /* Bytes since the start. */
};

struct client {
    struct buf rest;     /* The beginning of a request. */
    uint64_t generation; /* Tells it from an earlier one with the same descriptor. */
};

/* The requests of one read. */
struct waiter {
    int fd;
    uint64_t generation;
    size_t count;
    uint64_t end; /* In the log. */
};

struct server {
    int poll;
    int listener;
    bool has_log;
    struct log log;
    int followers[FOLLOWERS_MAX];
    size_t follower_count;
    uint64_t acknowledged; /* By the faster follower. */
    struct buf batch;
    struct buf waiters; /* A queue of struct waiter. */
    struct buf value;   /* The reply to GET, and with a log to every request. */
    struct buf out;
    struct client clients[FDS_MAX];
    uint8_t in[READ_SIZE];
};

static void must(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "floor: %s: %s\n", what, strerror(errno));
        exit(1);
    }
}

/* Blocks until all is sent. That the other side has gone is seen by the next read. */
static void send_all(int fd, struct bytes bytes)
{
    (void)send(fd, bytes.data, bytes.size, MSG_NOSIGNAL);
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

static int watch(const struct server *server, int fd)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};
    must(fd >= 0 && fd < FDS_MAX && epoll_ctl(server->poll, EPOLL_CTL_ADD, fd, &event) == 0,
         "one more connection");
    return fd;
}

/* --- Log and followers ------------------------------------------------------------------------ */

static struct log log_open(const char *directory)
{
    if (directory == NULL) {
        return (struct log){.fd = -1};
    }
    /* Page by page: a larger write makes larger folios, all of which a small append dirties. */
    static const uint8_t page[4096];
    const int fd = open(directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    must(fd >= 0, directory);
    for (size_t at = 0; at < RING_SIZE; at += sizeof page) {
        must(write(fd, page, sizeof page) == (ssize_t)sizeof page, "write");
    }
    must(fsync(fd) == 0, "fsync");
    return (struct log){.fd = fd};
}

/* One write for each sync, and no other write: the report counts syncs by /proc/PID/io. */
static void log_append(struct log *log, struct bytes batch)
{
    log->durable += batch.size;
    if (log->fd < 0) {
        return;
    }
    if (log->offset + batch.size > RING_SIZE) {
        log->offset = 0;
    }
    must(pwrite(log->fd, batch.data, batch.size, (off_t)log->offset) == (ssize_t)batch.size,
         "write");
    must(fdatasync(log->fd) == 0, "fdatasync");
    log->offset += batch.size;
}

static _Noreturn void follow(int leader, struct log log)
{
    static uint8_t in[RING_SIZE / 8];
    for (;;) {
        const ssize_t size = recv(leader, in, sizeof in, 0);
        if (size <= 0) {
            _exit(0);
        }
        log_append(&log, bytes_of(in, (size_t)size));
        send_all(leader, bytes_of(&log.durable, sizeof log.durable));
    }
}

static pid_t add_follower(struct server *server,
                          const struct sockaddr_in *address,
                          const char *directory)
{
    const struct log log = log_open(directory);
    const int fd = new_socket();
    must(connect(fd, (const struct sockaddr *)address, sizeof *address) == 0, "connect");
    const pid_t pid = fork();
    must(pid >= 0, "fork");
    if (pid == 0) {
        /* Linux may share processors out by session, and other systems' nodes have one each. */
        must(setsid() >= 0, "setsid");
        follow(fd, log);
    }
    must(close(fd) == 0 && (log.fd < 0 || close(log.fd) == 0), "close");
    server->followers[server->follower_count++] =
        watch(server, accept(server->listener, NULL, NULL));
    return pid;
}

static void read_follower(struct server *server, int fd)
{
    uint64_t counts[64];
    const ssize_t size = recv(fd, counts, sizeof counts, 0);
    must(size > 0 && (size_t)size % sizeof counts[0] == 0, "a follower has gone");
    const uint64_t last = counts[(size_t)size / sizeof counts[0] - 1];
    server->acknowledged = last > server->acknowledged ? last : server->acknowledged;
}

/* --- Clients ---------------------------------------------------------------------------------- */

/* The number of a line such as "$16". Moves *at behind it, which may be past the end. */
static size_t take_length(struct bytes in, size_t *at)
{
    size_t length = 0;
    for (++*at; *at < in.size && in.data[*at] != '\r'; ++*at) {
        length = length * 10 + (size_t)(in.data[*at] - '0');
    }
    *at += 2;
    return length;
}

/* Where the request at `at` ends; past the end when it is not whole. */
static size_t request_end(struct bytes in, size_t at)
{
    for (size_t words = take_length(in, &at); words > 0 && at <= in.size; words--) {
        const size_t length = take_length(in, &at);
        at += length + 2;
    }
    return at;
}

/* Answers or queues the whole requests of `in`, and returns their size. */
static size_t take_requests(struct server *server, int fd, struct bytes in)
{
    struct waiter waiter = {.fd = fd, .generation = server->clients[fd].generation};
    size_t at = 0;
    buf_clear(&server->out);
    for (size_t end = request_end(in, 0); end <= in.size; end = request_end(in, at)) {
        if (!server->has_log) {
            const bool is_get = in.data[at + 1] == '2';
            buf_append(&server->out, is_get ? buf_bytes(&server->value) : bytes_of_text("+OK\r\n"));
        }
        waiter.count++;
        at = end;
    }
    if (at > 0 && server->has_log) {
        buf_append(&server->batch, bytes_of(in.data, at));
        waiter.end = server->log.durable + buf_size(&server->batch);
        buf_append(&server->waiters, bytes_of(&waiter, sizeof waiter));
    } else if (at > 0) {
        send_all(fd, buf_bytes(&server->out));
    }
    return at;
}

static void read_client(struct server *server, int fd)
{
    struct client *client = &server->clients[fd];
    const ssize_t size = recv(fd, server->in, READ_SIZE, 0);
    if (size <= 0) {
        buf_deinit(&client->rest);
        client->generation++;
        must(close(fd) == 0, "close");
        return;
    }
    const struct bytes in = bytes_of(server->in, (size_t)size);
    if (buf_size(&client->rest) > 0) {
        buf_append(&client->rest, in);
        buf_trim(&client->rest, take_requests(server, fd, buf_bytes(&client->rest)));
        return;
    }
    const size_t taken = take_requests(server, fd, in);
    buf_append(&client->rest, bytes_of(in.data + taken, in.size - taken));
}

static void answer_committed(struct server *server)
{
    while (buf_size(&server->waiters) > 0) {
        struct waiter waiter;
        memcpy(&waiter, buf_bytes(&server->waiters).data, sizeof waiter);
        if (waiter.end > server->log.durable ||
            (server->follower_count > 0 && waiter.end > server->acknowledged)) {
            return;
        }
        buf_trim(&server->waiters, sizeof waiter);
        buf_clear(&server->out);
        for (size_t i = 0; i < waiter.count; i++) {
            buf_append(&server->out, buf_bytes(&server->value));
        }
        if (server->clients[waiter.fd].generation == waiter.generation) {
            send_all(waiter.fd, buf_bytes(&server->out));
        }
    }
}

static void turn(struct server *server)
{
    struct epoll_event events[EVENTS_MAX];
    const int count = epoll_wait(server->poll, events, EVENTS_MAX, -1);
    for (int i = 0; i < count; i++) {
        const int fd = events[i].data.fd;
        if (fd == server->listener) {
            watch(server, accept(fd, NULL, NULL));
        } else if (fd == server->followers[0] || fd == server->followers[1]) {
            read_follower(server, fd);
        } else {
            read_client(server, fd);
        }
    }
    const struct bytes batch = buf_bytes(&server->batch);
    for (size_t i = 0; batch.size > 0 && i < server->follower_count; i++) {
        send_all(server->followers[i], batch);
    }
    answer_committed(server); /* Before the sync, so that those clients work during it. */
    if (batch.size > 0) {
        log_append(&server->log, batch);
        buf_clear(&server->batch);
        answer_committed(server);
    }
}

int main(int argc, char **argv)
{
    static struct server server;
    int64_t port = 0;
    int64_t number = 0;
    server.followers[0] = server.followers[1] = -1;
    const bool syncs = argc == 5 && strcmp(argv[1], "log") == 0;
    server.has_log = syncs || (argc == 4 && strcmp(argv[1], "read") == 0);
    if (!(server.has_log || (argc == 4 && strcmp(argv[1], "echo") == 0)) ||
        !bytes_to_int64(bytes_of_text(argv[2]), &port) || port < 1 || port > UINT16_MAX ||
        !bytes_to_int64(bytes_of_text(argv[3]), &number) || number < 0 ||
        number > (int64_t)RING_SIZE || (syncs && number != 1 && number != 3)) {
        (void)fputs("usage: floor echo|read PORT VALUE_SIZE | floor log PORT 1|3 DIRECTORY\n",
                    stderr);
        return 2;
    }
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)port),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    server.poll = epoll_create1(EPOLL_CLOEXEC);
    server.listener = watch(&server, new_socket());
    must(bind(server.listener, (const struct sockaddr *)&address, sizeof address) == 0 &&
             listen(server.listener, FDS_MAX) == 0,
         "listen");
    buf_append_format(&server.out, "ready %d", getpid());
    const char *directory = syncs ? argv[4] : NULL;
    for (int64_t i = 1; server.has_log && i < (syncs ? number : 2); i++) {
        buf_append_format(&server.out, " %d", add_follower(&server, &address, directory));
    }
    server.log = log_open(directory);
    if (syncs) {
        buf_append_text(&server.value, "+OK\r\n");
    } else {
        buf_append_format(&server.value, "$%d\r\n%*s\r\n", (int)number, (int)number, "");
    }
    (void)dprintf(STDOUT_FILENO, "%.*s\n", (int)buf_size(&server.out), buf_bytes(&server.out).data);
    for (;;) {
        turn(&server);
    }
}
