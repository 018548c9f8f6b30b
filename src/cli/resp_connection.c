#include "cli/resp_connection.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/credentials.h"
#include "cli/resp_batch.h"
#include "cli/socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define READ_SIZE ((size_t)64 * 1024)

/* ---- replies ---- */

/* The item at `at`, which moves behind it. Q_OK, Q_EAGAIN, Q_EPROTO. */
static int read_item(struct bytes in, size_t *at, struct resp_item *out_item)
{
    const uint8_t *start = in.data + *at;
    const size_t left = in.size - *at;
    const uint8_t *end = left > 0 ? memmem(start, left, "\r\n", 2) : NULL;
    if (end == NULL) {
        return Q_EAGAIN;
    }
    struct resp_item item = {.kind = (enum resp_kind)start[0],
                             .bytes = bytes_of(start + 1, (size_t)(end - start) - 1)};
    size_t size = (size_t)(end - start) + 2;
    switch (item.kind) {
    case RESP_STATUS:
    case RESP_ERROR: break;
    case RESP_INTEGER:
    case RESP_BULK:
    case RESP_ARRAY:
        if (!bytes_to_int64(item.bytes, &item.number)) {
            return Q_EPROTO;
        }
        break;
    case RESP_NIL:
    default: return Q_EPROTO;
    }
    if (item.kind != RESP_INTEGER && item.number < 0) {
        item.kind = RESP_NIL;
    } else if (item.kind == RESP_BULK) {
        if (left - size < (size_t)item.number + 2) {
            return Q_EAGAIN;
        }
        item.bytes = bytes_of(start + size, (size_t)item.number);
        size += (size_t)item.number + 2;
    }
    *at += size;
    *out_item = item;
    return Q_OK;
}

static struct resp_item *next_item(struct resp_connection *connection)
{
    if (connection->item_count == connection->item_room) {
        connection->item_room = connection->item_room > 0 ? 2 * connection->item_room : 16;
        connection->items =
            heap_realloc(connection->items, connection->item_room * sizeof *connection->items);
    }
    return &connection->items[connection->item_count];
}

/* All items of the first reply that is there. Q_OK, Q_EAGAIN, Q_EPROTO, Q_ETOOBIG. */
static int read_reply(struct resp_connection *connection)
{
    const struct bytes in = buf_bytes(&connection->in);
    size_t at = 0;
    size_t expected = 1;
    connection->item_count = 0;
    while (connection->item_count < expected) {
        if (connection->item_count == RESP_ITEMS_MAX) {
            return Q_ETOOBIG;
        }
        struct resp_item *item = next_item(connection);
        const int result = read_item(in, &at, item);
        if (result != Q_OK) {
            return result;
        }
        connection->item_count++;
        if (item->kind == RESP_ARRAY) {
            if (item->number > RESP_ITEMS_MAX) {
                return Q_ETOOBIG;
            }
            expected += (size_t)item->number;
        }
    }
    connection->reply_size = at;
    return Q_OK;
}

/* ---- the connection ---- */

/* Q_OK when something came, Q_EAGAIN when nothing is there, Q_EUNKNOWN when nothing will be. */
static int receive(struct resp_connection *connection)
{
    const ssize_t size =
        recv(connection->fd, buf_reserve(&connection->in, READ_SIZE), READ_SIZE, 0);
    if (size > 0) {
        buf_added(&connection->in, (size_t)size);
        return Q_OK;
    }
    return size < 0 && errno == EAGAIN ? Q_EAGAIN : Q_EUNKNOWN;
}

int resp_connection_send(struct resp_connection *connection, struct bytes commands, int timeout_ms)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)timeout_ms;
    buf_clear(&connection->in);
    connection->reply_size = 0;
    size_t sent = 0;
    while (sent < commands.size) {
        const ssize_t size =
            send(connection->fd, commands.data + sent, commands.size - sent, MSG_NOSIGNAL);
        if (size > 0) {
            sent += (size_t)size;
            continue;
        }
        /* The server may wait for its replies to be taken before it reads on. */
        if (errno != EAGAIN || !socket_wait(connection->fd, POLLIN | POLLOUT, until_ms) ||
            receive(connection) == Q_EUNKNOWN) {
            return Q_EUNKNOWN;
        }
    }
    return Q_OK;
}

int resp_connection_next(struct resp_connection *connection, int timeout_ms)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)timeout_ms;
    buf_trim(&connection->in, connection->reply_size);
    connection->reply_size = 0;
    int result = read_reply(connection);
    while (result == Q_EAGAIN) {
        const int received = receive(connection);
        if (received == Q_OK) {
            result = read_reply(connection);
        } else if (received != Q_EAGAIN || !socket_wait(connection->fd, POLLIN, until_ms)) {
            return Q_EUNKNOWN;
        }
    }
    return result;
}

int resp_connection_ask(struct resp_connection *connection,
                        const struct bytes *words,
                        size_t count,
                        int timeout_ms)
{
    struct buf command = {0};
    resp_command(&command, words, count);
    int result = resp_connection_send(connection, buf_bytes(&command), timeout_ms);
    buf_deinit(&command);
    if (result == Q_OK) {
        result = resp_connection_next(connection, timeout_ms);
    }
    const bool is_alone = connection->reply_size == buf_size(&connection->in);
    return result == Q_OK && !is_alone ? Q_EPROTO : result; /* Nothing else was asked. */
}

int resp_connection_negotiate_options(struct resp_connection *connection, int timeout_ms)
{
    const struct bytes words[] = {bytes_of_text("CLIENT"), bytes_of_text("TRAILING-OPTIONS"),
                                  bytes_of_text("OFF")};
    const int result = resp_connection_ask(connection, words, 3, timeout_ms);
    connection->has_option_prefix = result == Q_OK && connection->items[0].kind == RESP_STATUS;
    return result;
}

static void append_words(struct buf *out, const struct bytes *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        resp_word(out, words[i]);
    }
}

void resp_command_with_options(struct buf *out,
                               bool has_option_prefix,
                               const struct bytes *options,
                               size_t option_count,
                               const struct bytes *words,
                               size_t count)
{
    buf_append_format(out, "*%zu\r\n", (has_option_prefix ? 1 : 0) + option_count + count);
    if (has_option_prefix) {
        resp_word(out, bytes_of_text("Q.WITH"));
        append_words(out, options, option_count);
    }
    append_words(out, words, count);
    if (!has_option_prefix) {
        append_words(out, options, option_count);
    }
}

bool resp_connection_failed(const struct resp_connection *connection, const char *prefix)
{
    const struct resp_item *first = &connection->items[0];
    const struct bytes wanted = bytes_of_text(prefix);
    return connection->item_count > 0 && first->kind == RESP_ERROR &&
           first->bytes.size >= wanted.size &&
           memcmp(first->bytes.data, wanted.data, wanted.size) == 0;
}

/* A command that is to be answered with a status. Q_OK; Q_EINVAL: it was not; Q_EUNKNOWN. */
static int expect_status(struct resp_connection *connection,
                         const struct bytes *words,
                         size_t count,
                         int timeout_ms)
{
    if (resp_connection_ask(connection, words, count, timeout_ms) != Q_OK) {
        return Q_EUNKNOWN;
    }
    return connection->items[0].kind == RESP_STATUS ? Q_OK : Q_EINVAL;
}

/* Logs in, and goes into the keyspace of that number. */
static int enter(struct resp_connection *connection,
                 const char *address,
                 uint16_t keyspace,
                 int timeout_ms,
                 char *error,
                 size_t error_size)
{
    char number[8];
    (void)snprintf(number, sizeof number, "%u", (unsigned)keyspace);
    const struct bytes words[] = {bytes_of_text("SELECT"), bytes_of_text(number)};
    struct bytes login[3];
    int result =
        credentials_command(login) ? expect_status(connection, login, 3, timeout_ms) : Q_OK;
    if (result == Q_OK) {
        result = expect_status(connection, words, 2, timeout_ms);
    }
    if (result == Q_EUNKNOWN) {
        (void)snprintf(error, error_size, "%s does not answer as a Redis server would", address);
        return Q_EUNAVAILABLE;
    }
    const bool may_not_select = resp_connection_failed(connection, "NOAUTH") ||
                                resp_connection_failed(connection, "NOPERM");
    if (result == Q_OK || (may_not_select && keyspace == 0)) { /* That is where it begins. */
        return Q_OK;
    }
    const struct bytes answer = connection->items[0].bytes;
    const bool is_about_user = may_not_select || resp_connection_failed(connection, "WRONGPASS");
    (void)snprintf(error, error_size, "%.*s%s", (int)answer.size, (const char *)answer.data,
                   is_about_user ? CREDENTIALS_HINT : "");
    return Q_EINVAL;
}

int resp_connection_dial(const char *address,
                         int timeout_ms,
                         struct resp_connection **out_connection,
                         char *error,
                         size_t error_size)
{
    int fd = -1;
    *out_connection = NULL;
    const int result =
        socket_dial(address, clock_monotonic_ms() + (uint64_t)timeout_ms, &fd, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    const int yes = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes); /* Else it is slower. */
    struct resp_connection *connection = heap_alloc(sizeof *connection);
    connection->fd = fd;
    *out_connection = connection;
    return Q_OK;
}

int resp_connection_open(const char *address,
                         uint16_t keyspace,
                         int timeout_ms,
                         struct resp_connection **out_connection,
                         char *error,
                         size_t error_size)
{
    int result = resp_connection_dial(address, timeout_ms, out_connection, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    result = enter(*out_connection, address, keyspace, timeout_ms, error, error_size);
    if (result != Q_OK) {
        resp_connection_free(*out_connection);
        *out_connection = NULL;
    }
    return result;
}

void resp_connection_free(struct resp_connection *connection)
{
    if (connection == NULL) {
        return;
    }
    (void)close(connection->fd);
    buf_deinit(&connection->in);
    heap_free(connection->items);
    heap_free(connection);
}
