#include "server/probe.h"

#include "base/os/heap.h"
#include "base/os/log.h"

#include <errno.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define BACKLOG 16

static const char ANSWER[] = "ok\n";

struct probe {
    uv_poll_t poll;
    int fd;
};

static socklen_t make_address(const char *name, struct sockaddr_un *out_address)
{
    struct stat mounts = {0};
    (void)stat("/proc/self/ns/mnt", &mounts); /* Without /proc both sides use 0. */
    *out_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    const int length =
        snprintf(out_address->sun_path + 1, sizeof out_address->sun_path - 1, "quorate/%llu/%.*s",
                 (unsigned long long)mounts.st_ino, PROBE_NAME_SIZE - 1, name);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
}

static int new_socket(void)
{
    return socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

static void answer(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events;
    const struct probe *probe = poll->data;
    const int fd = accept4(probe->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) {
        (void)send(fd, ANSWER, sizeof ANSWER - 1, MSG_NOSIGNAL); /* It may have given up. */
        (void)close(fd);
    }
}

static void closed(uv_handle_t *handle)
{
    heap_free(handle->data);
}

bool probe_name_check(const char *name, char *error, size_t error_size)
{
    if (strlen(name) < PROBE_NAME_SIZE) {
        return true;
    }
    (void)snprintf(error, error_size, "probe-socket: the name has more than %d characters",
                   PROBE_NAME_SIZE - 1);
    return false;
}

struct probe *probe_new(struct loop *loop, const char *name)
{
    if (name[0] == '\0') {
        return NULL;
    }
    struct sockaddr_un address;
    const socklen_t size = make_address(name, &address);
    const int fd = new_socket();
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, size) != 0 ||
        listen(fd, BACKLOG) != 0) {
        log_event(LOG_WARN, "probe_unavailable", "reason=\"%s\"", strerror(errno));
        if (fd >= 0) {
            (void)close(fd);
        }
        return NULL;
    }
    struct probe *probe = heap_alloc(sizeof *probe);
    probe->fd = fd;
    (void)uv_poll_init(loop_uv(loop), &probe->poll, fd); /* Neither fails for a new socket. */
    probe->poll.data = probe;
    (void)uv_poll_start(&probe->poll, UV_READABLE, answer);
    return probe;
}

void probe_free(struct probe *probe)
{
    if (probe != NULL) {
        uv_close((uv_handle_t *)&probe->poll, closed);
        (void)close(probe->fd);
    }
}

bool probe_ask(const char *name, int timeout_ms, char *error, size_t error_size)
{
    struct sockaddr_un address;
    const socklen_t size = make_address(name, &address);
    struct pollfd waiting = {.fd = new_socket(), .events = POLLIN};
    char said[sizeof ANSWER] = "";
    if (waiting.fd < 0 || connect(waiting.fd, (const struct sockaddr *)&address, size) != 0) {
        (void)snprintf(error, error_size, "%s",
                       errno == ECONNREFUSED ? "no node serves on this probe socket"
                       : errno == EAGAIN     ? "the node has not answered earlier probes"
                                             : strerror(errno));
    } else if (poll(&waiting, 1, timeout_ms) != 1) {
        (void)snprintf(error, error_size, "the node did not answer within %d ms", timeout_ms);
    } else if (recv(waiting.fd, said, sizeof said - 1, 0) <= 0 || strcmp(said, ANSWER) != 0) {
        (void)snprintf(error, error_size, "the node closed the probe socket");
    }
    if (waiting.fd >= 0) {
        (void)close(waiting.fd);
    }
    return strcmp(said, ANSWER) == 0;
}
