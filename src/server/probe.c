#include "server/probe.h"

#include "base/os/heap.h"
#include "base/os/log.h"
#include "base/text/utf8.h"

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

#define LIVENESS "quorate"
#define MAY_STOP "quorate-may-stop"

#define NOT_UNDERSTOOD "the answer on the probe socket is not that of a node"

static const char ALIVE[] = "ok\n";
static const char *const VERDICTS[] = {
    [STOP_ALLOWED] = "yes ", [STOP_NOT_YET] = "wait ", [STOP_NO_SPARE] = "no "};

struct probe {
    uv_poll_t poll;
    int fd;
    bool is_may_stop;
    const struct node *node;
};

static socklen_t make_address(const char *question,
                              const char *name,
                              struct sockaddr_un *out_address)
{
    struct stat mounts = {0};
    (void)stat("/proc/self/ns/mnt", &mounts); /* Without /proc both sides use 0. */
    *out_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    const int length =
        snprintf(out_address->sun_path + 1, sizeof out_address->sun_path - 1, "%s/%llu/%.*s",
                 question, (unsigned long long)mounts.st_ino, PROBE_NAME_SIZE - 1, name);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
}

static int new_socket(void)
{
    return socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

static bool is_own_user(int fd)
{
    struct ucred peer = {0};
    socklen_t size = sizeof peer;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
           (peer.uid == 0 || peer.uid == geteuid());
}

static enum stop_check check_may_stop(const struct node *node, struct buf *sentence)
{
    const struct cluster_map *map = node != NULL ? node_map(node->ctx) : NULL;
    if (map == NULL || cluster_map_node(map, node_self(node->ctx)) == NULL) {
        buf_append_text(sentence, "this node may stop: it serves no replica");
        return STOP_ALLOWED;
    }
    const enum stop_check verdict = stop_check_node(node, node_self(node->ctx), sentence);
    if (verdict == STOP_ALLOWED) {
        buf_append_format(sentence, "node %u may stop", node_self(node->ctx));
    }
    return verdict;
}

static void write_verdict(const struct probe *probe, int fd, struct buf *line)
{
    struct buf sentence = {0};
    enum stop_check verdict = STOP_NO_SPARE;
    if (is_own_user(fd)) {
        verdict = check_may_stop(probe->node, &sentence);
    } else {
        buf_append_text(&sentence, "only the node's user and root may ask");
    }
    buf_append_text(line, VERDICTS[verdict]);
    buf_append(line, buf_bytes(&sentence));
    buf_append_text(line, "\n");
    buf_deinit(&sentence);
}

static void answer_probe(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events;
    const struct probe *probe = poll->data;
    const int fd = accept4(probe->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) {
        return;
    }
    struct buf line = {0};
    if (probe->is_may_stop) {
        write_verdict(probe, fd, &line);
    } else {
        buf_append_text(&line, ALIVE);
    }
    /* The line fits into the socket's buffer. The client may have given up. */
    (void)send(fd, buf_bytes(&line).data, buf_size(&line), MSG_NOSIGNAL);
    (void)close(fd);
    buf_deinit(&line);
}

static void on_closed(uv_handle_t *handle)
{
    heap_free(handle->data);
}

static struct probe *open_socket(struct loop *loop, const char *question, const char *name)
{
    if (name[0] == '\0') {
        return NULL;
    }
    struct sockaddr_un address;
    const socklen_t size = make_address(question, name, &address);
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
    (void)uv_poll_start(&probe->poll, UV_READABLE, answer_probe);
    return probe;
}

/* Puts the node's answer into `text`. After false, `text` says why there was no answer. */
static bool query_node(const char *question,
                       const char *name,
                       int timeout_ms,
                       char text[PROBE_TEXT_SIZE])
{
    struct sockaddr_un address;
    const socklen_t size = make_address(question, name, &address);
    struct pollfd waiting = {.fd = new_socket(), .events = POLLIN};
    ssize_t received = 0;
    if (waiting.fd < 0 || connect(waiting.fd, (const struct sockaddr *)&address, size) != 0) {
        (void)snprintf(text, PROBE_TEXT_SIZE, "%s",
                       errno == ECONNREFUSED ? "no node serves on this probe socket"
                       : errno == EAGAIN     ? "the node has not answered earlier probes"
                                             : strerror(errno));
    } else if (poll(&waiting, 1, timeout_ms) != 1) {
        (void)snprintf(text, PROBE_TEXT_SIZE, "the node did not answer within %d ms", timeout_ms);
    } else {
        received = recv(waiting.fd, text, PROBE_TEXT_SIZE - 1, 0);
        if (received > 0) {
            text[received] = '\0';
        } else {
            (void)snprintf(text, PROBE_TEXT_SIZE, "the node closed the probe socket");
        }
    }
    if (waiting.fd >= 0) {
        (void)close(waiting.fd);
    }
    return received > 0;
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
    return open_socket(loop, LIVENESS, name);
}

struct probe *probe_new_may_stop(struct loop *loop, const char *name, const struct node *node)
{
    struct probe *probe = open_socket(loop, MAY_STOP, name);
    if (probe != NULL) {
        probe->is_may_stop = true;
        probe->node = node;
    }
    return probe;
}

void probe_free(struct probe *probe)
{
    if (probe != NULL) {
        uv_close((uv_handle_t *)&probe->poll, on_closed);
        (void)close(probe->fd);
    }
}

bool probe_ask(const char *name, int timeout_ms, char text[PROBE_TEXT_SIZE])
{
    if (!query_node(LIVENESS, name, timeout_ms, text)) {
        return false;
    }
    if (strcmp(text, ALIVE) != 0) {
        (void)snprintf(text, PROBE_TEXT_SIZE, NOT_UNDERSTOOD);
        return false;
    }
    return true;
}

enum stop_check probe_ask_may_stop(const char *name, int timeout_ms, char text[PROBE_TEXT_SIZE])
{
    char line[PROBE_TEXT_SIZE];
    if (!query_node(MAY_STOP, name, timeout_ms, line)) {
        memcpy(text, line, strlen(line) + 1);
        return STOP_NOT_YET;
    }
    for (size_t i = 0; i < sizeof VERDICTS / sizeof VERDICTS[0]; i++) {
        if (bytes_starts_with(bytes_of_text(line), VERDICTS[i])) {
            const char *rest = line + strlen(VERDICTS[i]);
            const struct bytes sentence = bytes_of(rest, strcspn(rest, "\n"));
            text[utf8_copy_printable(sentence, text, PROBE_TEXT_SIZE - 1)] = '\0';
            return (enum stop_check)i;
        }
    }
    (void)snprintf(text, PROBE_TEXT_SIZE, NOT_UNDERSTOOD);
    return STOP_NOT_YET;
}
