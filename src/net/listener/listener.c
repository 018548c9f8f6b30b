#include "net/listener/listener.h"

#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "net/listener/listener_private.h"
#include "net/listener/unix_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

/* How many clients may wait to be accepted before the kernel refuses more. The kernel caps it at
 * somaxconn. */
#define BACKLOG 1024
/* How often a draining listener looks for connections that have lingered long enough. */
#define DRAIN_SWEEP_MS 50
/* The most certificates that one sweep verifies again after a reload, at about 0.2 ms each. */
#define REVALIDATIONS_MAX 128

struct connection_limits connection_limits_default(void)
{
    return (struct connection_limits){
        .connections_max = 10000,
        .read_size = (size_t)64 * 1024,
        .output_stop = (size_t)1024 * 1024,
        .output_max = (size_t)1024 * 1024 * 1024,
        .stall_ms = 30000,
        .overrun_ms = 2000,
        .half_command_ms = 60000,
        .idle_ms = 0,
        .handshake_ms = TLS_HANDSHAKE_MS,
        .keepalive_s = 60,
        .sweep_ms = 500,
        .anonymous_ms = ANONYMOUS_MS,
        .anonymous_max = ANONYMOUS_MAX,
        .anonymous_per_host_max = ANONYMOUS_PER_HOST_MAX,
    };
}

void listener_release(struct listener *listener)
{
    if (listener->closing && listener->handles == 0 && list_is_empty(&listener->connections)) {
        heap_free(listener->ciphertext);
        heap_free(listener);
    }
}

static void handle_closed(uv_handle_t *handle)
{
    struct listener *listener = handle->data;
    listener->handles--;
    listener_release(listener);
}

static void free_handle(uv_handle_t *handle)
{
    heap_free(handle);
}

/* Passes on a duplicate of the descriptor, because a libuv handle cannot move to another loop. */
static void hand_over(struct listener *listener)
{
    uv_tcp_t *client = heap_alloc(sizeof *client);
    Q_CHECK(uv_tcp_init(loop_uv(listener->loop), client) == 0);
    uv_os_fd_t fd = -1;
    const bool is_there = uv_accept((uv_stream_t *)&listener->socket, (uv_stream_t *)client) == 0 &&
                          uv_fileno((const uv_handle_t *)client, &fd) == 0;
    const int copy = is_there ? fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1) : -1;
    uv_close((uv_handle_t *)client, free_handle);
    if (copy >= 0) {
        listener->options.hand_over(listener->options.owner.context, copy);
    }
}

/* Accepts the clients that wait in the kernel's backlog. */
static void accept_backlog(struct listener *listener)
{
    uv_os_fd_t socket = -1;
    if (listener->stopped || uv_fileno((const uv_handle_t *)&listener->socket, &socket) != 0) {
        return;
    }
    for (int i = 0; i < BACKLOG && !listener->stopped; i++) {
        const int fd = accept4(socket, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd < 0) {
            return;
        }
        if (listener->options.hand_over != NULL) {
            listener->options.hand_over(listener->options.owner.context, fd);
        } else {
            connection_accept(listener, fd);
        }
    }
}

static void on_client(uv_stream_t *socket, int status)
{
    struct listener *listener = socket->data;
    if (status != 0) {
        return;
    }
    if (listener->options.hand_over != NULL) {
        hand_over(listener);
    } else {
        connection_accept(listener, -1);
    }
    /* From version 1.45, libuv accepts only one client in each turn, and a busy node's turns are
     * long. */
    accept_backlog(listener);
}

/* Enforces the time limits of all connections. A late sweep follows a pause of the event loop, and
 * the sockets have not been polled since. So the limits are applied as of the sweep's due time, and
 * no client is closed because of the pause. */
static void sweep(uv_timer_t *timer)
{
    struct listener *listener = timer->data;
    const uint64_t due_ms = listener->swept_ms + listener->options.limits.sweep_ms;
    listener->swept_ms = clock_monotonic_ms();
    const uint64_t now_ms = min_u64(listener->swept_ms, due_ms);
    listener->revalidations_left = REVALIDATIONS_MAX;
    struct list *link = listener->connections.next;
    while (link != &listener->connections) {
        struct connection *connection = LIST_ITEM(link, struct connection, link);
        link = link->next; /* Closing takes effect later, so the list does not change here. */
        connection_check_time(connection, now_ms);
    }
    anonymous_sweep(listener, now_ms);
}

static int allow_missing_address(const struct listener *listener, sa_family_t family)
{
    const int on = 1;
    uv_os_fd_t fd = -1;
    const int result = uv_fileno((const uv_handle_t *)&listener->socket, &fd);
    if (result != 0) {
        return result;
    }
    const bool is_v6 = family == AF_INET6;
    return setsockopt(fd, is_v6 ? IPPROTO_IPV6 : IPPROTO_IP, is_v6 ? IPV6_FREEBIND : IP_FREEBIND,
                      &on, sizeof on) == 0
               ? 0
               : uv_translate_sys_error(errno);
}

static int bind_and_listen(struct listener *listener, const struct sockaddr_storage *where)
{
    int result =
        listener->options.awaits_address ? allow_missing_address(listener, where->ss_family) : 0;
    if (result == 0) {
        result = uv_tcp_bind(&listener->socket, (const struct sockaddr *)where, 0);
    }
    if (result == 0) {
        result = uv_listen((uv_stream_t *)&listener->socket, BACKLOG, on_client);
    }
    if (result == 0) {
        struct sockaddr_storage bound = {0};
        int size = (int)sizeof bound;
        result = uv_tcp_getsockname(&listener->socket, (struct sockaddr *)&bound, &size);
        /* The port is at the same place in both families. */
        listener->port = ntohs(((const struct sockaddr_in *)(const void *)&bound)->sin_port);
    }
    return result;
}

/* A libuv TCP handle works with any stream socket, including a Unix socket. */
static int listen_at_path(struct listener *listener)
{
    const int fd = unix_socket_bind(listener->options.unix_path, listener->options.unix_mode);
    if (fd < 0) {
        return uv_translate_sys_error(-fd);
    }
    listener->owns_file = true;
    const int result = uv_tcp_open(&listener->socket, fd);
    if (result != 0) {
        (void)close(fd);
        return result;
    }
    return uv_listen((uv_stream_t *)&listener->socket, BACKLOG, on_client);
}

int listener_new(struct loop *loop,
                 const struct listener_options *options,
                 struct listener **out_listener,
                 char *error,
                 size_t error_size)
{
    struct sockaddr_storage where = {.ss_family = AF_UNSPEC};
    if (options->unix_path == NULL && !address_resolve(&options->address, &where)) {
        (void)snprintf(error, error_size, "cannot listen on %s:%u: no such host",
                       options->address.host, (unsigned)options->address.port);
        return Q_EINVAL;
    }
    struct listener *listener = heap_alloc(sizeof *listener);
    listener->loop = loop;
    listener->options = *options;
    list_init(&listener->connections);
    list_init(&listener->candidates);
    handshake_queue_init(&listener->steps);
    list_init(&listener->regular.by_activity);
    list_init(&listener->overflow.by_activity);
    list_init(&listener->senders.connections);
    int result = uv_tcp_init_ex(loop_uv(loop), &listener->socket, where.ss_family);
    (void)uv_timer_init(loop_uv(loop), &listener->sweep);
    listener->handles = 2;
    listener->socket.data = listener;
    listener->sweep.data = listener;
    if (result == 0) {
        result = options->unix_path != NULL ? listen_at_path(listener)
                                            : bind_and_listen(listener, &where);
    }
    if (result != 0) {
        if (options->unix_path != NULL) {
            (void)snprintf(error, error_size, "cannot listen on %s: %s", options->unix_path,
                           uv_strerror(result));
        } else {
            (void)snprintf(error, error_size, "cannot listen on %s:%u: %s", options->address.host,
                           (unsigned)options->address.port, uv_strerror(result));
        }
        listener_close(listener);
        return result == UV_EADDRINUSE ? Q_EEXIST : Q_EIO;
    }
    const uint32_t every_ms = options->limits.sweep_ms;
    listener->swept_ms = clock_monotonic_ms();
    (void)uv_timer_start(&listener->sweep, sweep, every_ms, every_ms);
    *out_listener = listener;
    return Q_OK;
}

void listener_set_idle_ms(struct listener *listener, uint32_t idle_ms)
{
    listener->options.limits.idle_ms = idle_ms;
}

void listener_adopt(struct listener *listener, int fd)
{
    if (listener->stopped) {
        (void)close(fd);
        return;
    }
    connection_accept(listener, fd);
}

void listener_stop(struct listener *listener)
{
    if (!listener->stopped) {
        listener->stopped = true;
        if (listener->owns_file) {
            /* If this fails, the next start replaces the file. */
            (void)unlink(listener->options.unix_path);
        }
        uv_close((uv_handle_t *)&listener->socket, handle_closed);
    }
}

void listener_drain(struct listener *listener)
{
    if (listener->options.limits.linger_ms > 0) {
        accept_backlog(listener); /* Closing the socket would reset these clients. */
        (void)uv_timer_start(&listener->sweep, sweep, DRAIN_SWEEP_MS, DRAIN_SWEEP_MS);
    }
    listener_stop(listener);
    listener->is_draining = true;
    for (struct list *link = listener->connections.next; link != &listener->connections;
         link = link->next) {
        connection_finish(LIST_ITEM(link, struct connection, link));
    }
}

void listener_close(struct listener *listener)
{
    if (listener == NULL || listener->closing) {
        return;
    }
    listener->closing = true;
    loop_unmark(&listener->steps.work);
    listener_stop(listener);
    uv_close((uv_handle_t *)&listener->sweep, handle_closed);
    struct list *link = listener->connections.next;
    while (link != &listener->connections) {
        struct connection *connection = LIST_ITEM(link, struct connection, link);
        link = link->next;
        connection_close(connection);
    }
}

uint16_t listener_port(const struct listener *listener)
{
    return listener->port;
}

struct listener_stats listener_stats(const struct listener *listener)
{
    return listener->stats;
}
