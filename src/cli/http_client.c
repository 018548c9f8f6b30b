#include "cli/http_client.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/credentials.h"
#include "cli/socket.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ANSWER_SIZE_MAX ((size_t)64 * 1024 * 1024)
#define READ_SIZE       ((size_t)16 * 1024)

/* Until the end of the stream: the request asked for `Connection: close`. */
static int receive_all(int fd, uint64_t until_ms, struct buf *in)
{
    for (;;) {
        uint8_t *room = buf_reserve(in, READ_SIZE);
        const ssize_t count = recv(fd, room, READ_SIZE, 0);
        if (count == 0) {
            return Q_OK;
        }
        if (count > 0) {
            buf_added(in, (size_t)count);
            if (buf_size(in) > ANSWER_SIZE_MAX) {
                return Q_ETOOBIG;
            }
        } else if (errno != EAGAIN || !socket_wait(fd, POLLIN, until_ms)) {
            return Q_EUNAVAILABLE;
        }
    }
}

/* True unless the head announces another size than what came behind it: the node died meanwhile. */
static bool is_whole(struct bytes head, size_t body_size)
{
    static const char name[] = "\r\nContent-Length: ";
    const uint8_t *at = memmem(head.data, head.size, name, sizeof name - 1);
    if (at == NULL) {
        return true;
    }
    at += sizeof name - 1;
    const uint8_t *end = memchr(at, '\r', head.size - (size_t)(at - head.data));
    int64_t announced = 0;
    return end != NULL && bytes_to_int64(bytes_of(at, (size_t)(end - at)), &announced) &&
           announced >= 0 && (size_t)announced == body_size;
}

/* Cuts the head off. Q_OK; Q_EPROTO: this is no HTTP/1; Q_EUNKNOWN: a part of the answer. */
static int cut_head(struct buf *in, int *out_status)
{
    const struct bytes all = buf_bytes(in);
    if (all.data == NULL || all.size < 12 || memcmp(all.data, "HTTP/1.", 7) != 0) {
        return Q_EPROTO;
    }
    const uint8_t *end = memmem(all.data, all.size, "\r\n\r\n", 4);
    if (end == NULL) {
        return Q_EPROTO;
    }
    int64_t status = 0;
    if (!bytes_to_int64(bytes_of(all.data + 9, 3), &status)) {
        return Q_EPROTO;
    }
    const size_t head_size = (size_t)(end - all.data) + 4;
    if (!is_whole(bytes_of(all.data, head_size), all.size - head_size)) {
        return Q_EUNKNOWN;
    }
    buf_trim(in, head_size);
    *out_status = (int)status;
    return Q_OK;
}

static void print_request(struct buf *out, const struct http_call *call)
{
    buf_append_format(out,
                      "%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: quorate/%s\r\n"
                      "Connection: close\r\n",
                      call->method, call->path, call->address, QUORATE_VERSION);
    if (strcmp(call->method, "GET") != 0) {
        buf_append_format(out, "Content-Type: application/json\r\nContent-Length: %zu\r\n",
                          call->body.size);
    }
    if (call->headers != NULL) {
        buf_append_text(out, call->headers); /* Of a dialect, which has its own login. */
    } else {
        credentials_append_header(out);
    }
    buf_append_text(out, "\r\n");
    buf_append(out, call->body);
}

int http_call(const struct http_call *call,
              struct http_answer *out_answer,
              char *error,
              size_t error_size)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)call->timeout_ms;
    int fd = -1;
    int result = socket_dial(call->address, until_ms, &fd, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    struct buf request = {0};
    struct buf in = {0};
    print_request(&request, call);
    result = socket_send(fd, buf_bytes(&request), until_ms);
    if (result == Q_OK) {
        result = receive_all(fd, until_ms, &in);
    }
    if (result == Q_EUNAVAILABLE) {
        result = Q_EUNKNOWN; /* It was connected: what was sent may have been heard. */
    }
    (void)close(fd);
    buf_deinit(&request);
    int status = 0;
    if (result == Q_ETOOBIG) {
        (void)snprintf(error, error_size, "the answer of %s is too large", call->address);
    } else if (result != Q_OK) {
        (void)snprintf(error, error_size, "no answer from %s within %d ms", call->address,
                       call->timeout_ms);
    } else {
        result = cut_head(&in, &status);
        if (result == Q_EPROTO) {
            (void)snprintf(error, error_size, "%s does not speak HTTP; is it the --http address?",
                           call->address);
        } else if (result != Q_OK) {
            (void)snprintf(error, error_size, "%s broke off in its answer", call->address);
        }
    }
    if (result != Q_OK) {
        buf_deinit(&in);
        return result;
    }
    *out_answer = (struct http_answer){.status = status, .body = in};
    return Q_OK;
}

int http_get(const char *address,
             const char *path,
             int timeout_ms,
             struct http_answer *out_answer,
             char *error,
             size_t error_size)
{
    const struct http_call call = {
        .address = address, .method = "GET", .path = path, .timeout_ms = timeout_ms};
    return http_call(&call, out_answer, error, error_size);
}

bool http_reaches(const char *address, int timeout_ms)
{
    char error[200];
    int fd = -1;
    if (socket_dial(address, clock_monotonic_ms() + (uint64_t)timeout_ms, &fd, error,
                    sizeof error) != Q_OK) {
        return false;
    }
    (void)close(fd);
    return true;
}
