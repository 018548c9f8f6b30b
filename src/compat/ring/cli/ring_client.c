#include "compat/ring/cli/ring_client.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/text/setting_line.h"
#include "cli/connect/socket.h"
#include "cli/text/text_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#define FIRST_PORT 9000
#define STRETCH    64 /* Number of consecutive keys with the same replicas. */

/* --- Servers ---------------------------------------------------------------------------------- */

/* Returns whether the text is HOST:PORT without blanks. */
static bool is_address(const char *text)
{
    const char *colon = strrchr(text, ':');
    int64_t port = 0;
    return colon != NULL && colon != text && strpbrk(text, " \t,/") == NULL &&
           bytes_to_int64(bytes_of_text(colon + 1), &port) && port > 0 && port < 65536;
}

static bool read_lines(
    FILE *file, const char *path, struct ring_servers *servers, char *error, size_t error_size)
{
    struct text_reader reader = {.file = file};
    struct buf text = {0};
    char line[300];
    size_t count = 0;
    while (text_reader_line(&reader, sizeof line - 1, &text)) {
        const struct bytes address = setting_strip_comment(buf_bytes(&text));
        const size_t size = address.size;
        if (size == 0 || address.data[0] == '#') {
            continue;
        }
        (void)snprintf(line, sizeof line, "%.*s", (int)size, (const char *)address.data);
        if (!is_address(line) || size >= sizeof servers->addresses[0]) {
            (void)snprintf(error, error_size, "%s: '%.100s' is not an address HOST:PORT", path,
                           line);
            buf_deinit(&text);
            return false;
        }
        if (count < RING_CLIENT_SERVERS) {
            memcpy(servers->addresses[count], line, size + 1);
        }
        count++;
    }
    buf_deinit(&text);
    if (reader.problem != NULL) {
        (void)snprintf(error, error_size, "cannot read %s: %s", path, reader.problem);
        return false;
    }
    if (count != RING_CLIENT_SERVERS) {
        (void)snprintf(error, error_size,
                       "%s: a ring has %d servers, one HOST:PORT a line, not %zu", path,
                       RING_CLIENT_SERVERS, count);
        return false;
    }
    return true;
}

bool ring_servers_read(const char *path,
                       struct ring_servers *out_servers,
                       char *error,
                       size_t error_size)
{
    FILE *file = fopen(path, "re");
    if (file == NULL && errno == ENOENT) {
        for (unsigned i = 0; i < RING_CLIENT_SERVERS; i++) {
            (void)snprintf(out_servers->addresses[i], sizeof out_servers->addresses[i],
                           "127.0.0.1:%u", FIRST_PORT + i);
        }
        return true;
    }
    if (file == NULL) {
        (void)snprintf(error, error_size, "cannot read %s: %s", path, strerror(errno));
        return false;
    }
    const bool is_fine = read_lines(file, path, out_servers, error, error_size);
    (void)fclose(file);
    return is_fine;
}

bool ring_is_replica(unsigned server, int32_t key)
{
    const unsigned first = (unsigned)(((int64_t)key - INT32_MIN) / STRETCH % RING_CLIENT_SERVERS);
    return (server + RING_CLIENT_SERVERS - first) % RING_CLIENT_SERVERS < RING_CLIENT_REPLICAS;
}

/* --- Calls ------------------------------------------------------------------------------------ */

void ring_client_close(struct ring_client *client)
{
    if (client->is_open) {
        transport_close(&client->transport);
    }
    client->is_open = false;
    client->answered = 0;
    buf_deinit(&client->input);
}

static int fail_connection(struct ring_client *client,
                           const char *what,
                           char *error,
                           size_t error_size)
{
    (void)snprintf(error, error_size, "%s %s", client->address, what);
    ring_client_close(client);
    return Q_EUNAVAILABLE;
}

int ring_client_send(struct ring_client *client,
                     const struct thrift_call *call,
                     char *error,
                     size_t error_size)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)client->timeout_ms;
    if (!client->is_open) {
        const int result =
            socket_dial(client->address, NULL, until_ms, &client->transport, error, error_size);
        if (result != Q_OK) {
            return result;
        }
        client->is_open = true;
    }
    struct buf message = {0};
    const size_t size = thrift_size_max(&call->kv, call->level);
    struct writer w = writer_of(buf_reserve(&message, size), size);
    thrift_write_call(&w, call);
    Q_CHECK(!w.failed);
    buf_added(&message, writer_size(&w));
    const int result =
        socket_send(&client->transport, buf_bytes(&message), &client->input, until_ms);
    buf_deinit(&message);
    return result == Q_OK ? Q_OK
                          : fail_connection(client, "has closed the connection", error, error_size);
}

int ring_client_receive(struct ring_client *client,
                        enum thrift_method method,
                        struct thrift_reply *out_reply,
                        char *error,
                        size_t error_size)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)client->timeout_ms;
    buf_trim(&client->input, client->answered);
    client->answered = 0;
    for (;;) {
        const int result =
            thrift_read_reply(buf_bytes(&client->input), method, out_reply, &client->answered);
        if (result == Q_OK) {
            return Q_OK;
        }
        if (result != Q_EAGAIN) {
            return fail_connection(client, "does not answer in Thrift", error, error_size);
        }
        const int received = socket_receive(&client->transport, &client->input, until_ms);
        if (received != Q_OK) {
            const char *what =
                received == Q_EAGAIN ? "does not answer" : "has closed the connection";
            return fail_connection(client, what, error, error_size);
        }
    }
}

int ring_client_call(struct ring_client *client,
                     const struct thrift_call *call,
                     struct thrift_reply *out_reply,
                     char *error,
                     size_t error_size)
{
    const int result = ring_client_send(client, call, error, error_size);
    return result == Q_OK ? ring_client_receive(client, call->method, out_reply, error, error_size)
                          : result;
}

/* --- Printing in Python's syntax --- */

void ring_print_text(struct buf *out, struct bytes text)
{
    const bool has_single = text.size > 0 && memchr(text.data, '\'', text.size) != NULL;
    const bool has_double = text.size > 0 && memchr(text.data, '"', text.size) != NULL;
    const char quote = has_single && !has_double ? '"' : '\'';
    buf_append(out, bytes_of(&quote, 1));
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        if (c == '\\' || c == (uint8_t)quote) {
            buf_append_format(out, "\\%c", c);
        } else if (c == '\n' || c == '\r' || c == '\t') {
            buf_append_text(out, c == '\n' ? "\\n" : c == '\r' ? "\\r" : "\\t");
        } else if (c < 0x20 || c == 0x7f) {
            buf_append_format(out, "\\x%02x", c);
        } else {
            buf_append(out, bytes_of(&c, 1)); /* UTF-8 as it is. */
        }
    }
    buf_append(out, bytes_of(&quote, 1));
}

void ring_print_kv(struct buf *out, const struct thrift_kv *kv)
{
    buf_append_format(out, "KV(key=%" PRId32 ", value=", kv->key);
    if (kv->has_value) {
        ring_print_text(out, kv->value);
    } else {
        buf_append_text(out, "None");
    }
    if (kv->has_time) {
        buf_append_format(out, ", time=%" PRId64 ")", kv->time);
    } else {
        buf_append_text(out, ", time=None)");
    }
}
