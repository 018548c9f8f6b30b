#include "cli/connect/resp_connection.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/cli_tls.h"
#include "cli/connect/credentials.h"
#include "cli/connect/resp_batch.h"
#include "cli/connect/socket.h"

#include <errno.h>
#include <stdio.h>

/* The timeout of a send applies to each step of this size, so that a slow link can carry a large
 * batch. */
#define SEND_STEP ((size_t)256 * 1024)
/* The longest wait for a login at a node that answers other connections. */
#define LOGIN_MS_MAX 60000

int resp_connection_send(struct resp_connection *connection, struct bytes commands, int timeout_ms)
{
    buf_clear(&connection->in);
    connection->reply_size = 0;
    for (size_t at = 0; at < commands.size; at += SEND_STEP) {
        const size_t left = commands.size - at;
        const struct bytes step = bytes_of(commands.data + at, left < SEND_STEP ? left : SEND_STEP);
        const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)timeout_ms;
        if (socket_send(&connection->transport, step, &connection->in, until_ms) != Q_OK) {
            return Q_EUNKNOWN;
        }
    }
    return Q_OK;
}

/* Looks for a whole reply, and refuses one as soon as it announces too many items. */
static int scan(struct resp_reply_scanner *scanner, struct bytes in)
{
    const int result = resp_reply_scan(scanner, in);
    return resp_reply_announced(scanner) > RESP_ITEMS_MAX ? Q_ETOOBIG : result;
}

int resp_connection_next(struct resp_connection *connection, int timeout_ms)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)timeout_ms;
    buf_trim(&connection->in, connection->reply_size);
    connection->reply_size = 0;
    connection->item_count = 0;
    struct resp_reply_scanner scanner = {0};
    int result =
        buf_size(&connection->in) > 0 ? scan(&scanner, buf_bytes(&connection->in)) : Q_EAGAIN;
    while (result == Q_EAGAIN) {
        const int err = socket_receive(&connection->transport, &connection->in, until_ms);
        if (err != Q_OK) {
            errno = err == Q_EAGAIN ? ETIMEDOUT : errno;
            return Q_EUNKNOWN;
        }
        result = scan(&scanner, buf_bytes(&connection->in));
    }
    if (result == Q_OK && scanner.item_count > connection->item_room) {
        connection->item_room = scanner.item_count;
        connection->items =
            heap_realloc(connection->items, connection->item_room * sizeof *connection->items);
    }
    while (result == Q_OK && connection->item_count < scanner.item_count) {
        result = resp_reply_item(buf_bytes(&connection->in), &connection->reply_size,
                                 &connection->items[connection->item_count++]);
    }
    return result;
}

int resp_connection_wait(struct resp_connection *connection, int timeout_ms)
{
    if (buf_size(&connection->in) > connection->reply_size) {
        return Q_OK;
    }
    return socket_receive(&connection->transport, &connection->in,
                          clock_monotonic_ms() + (uint64_t)timeout_ms);
}

static int send_command(struct resp_connection *connection,
                        const struct bytes *words,
                        size_t count,
                        int timeout_ms)
{
    struct buf command = {0};
    resp_command(&command, words, count);
    const int result = resp_connection_send(connection, buf_bytes(&command), timeout_ms);
    buf_deinit(&command);
    return result;
}

static int take_only_reply(struct resp_connection *connection, int timeout_ms)
{
    const int result = resp_connection_next(connection, timeout_ms);
    const bool is_alone = connection->reply_size == buf_size(&connection->in);
    return result == Q_OK && !is_alone ? Q_EPROTO : result; /* Only one reply was expected. */
}

int resp_connection_ask(struct resp_connection *connection,
                        const struct bytes *words,
                        size_t count,
                        int timeout_ms)
{
    const int result = send_command(connection, words, count, timeout_ms);
    return result == Q_OK ? take_only_reply(connection, timeout_ms) : result;
}

bool resp_connection_failed(const struct resp_connection *connection, const char *prefix)
{
    const struct resp_reply_item *first = &connection->items[0];
    return connection->item_count > 0 && first->type == RESP_TYPE_ERROR &&
           bytes_starts_with(first->bytes, prefix);
}

enum reply_outcome resp_connection_outcome(const struct resp_connection *connection)
{
    const bool is_error =
        connection->item_count > 0 && connection->items[0].type == RESP_TYPE_ERROR;
    return is_error ? reply_outcome_of_error(connection->items[0].bytes) : REPLY_OUTCOME_DONE;
}

bool resp_connection_may_retry(const struct resp_connection *connection)
{
    /* A redirection is transient only for a client that follows it. */
    return reply_outcome_is_transient(resp_connection_outcome(connection)) &&
           !resp_connection_failed(connection, "MOVED");
}

static bool is_denied(const struct resp_connection *connection)
{
    return resp_connection_failed(connection, "NOAUTH") ||
           resp_connection_failed(connection, "NOPERM");
}

/* Checks the `result` and reply of a command that sets up a connection. The caller sets errno to 0
 * before that command. */
static int check_setup(const struct resp_connection *connection,
                       int result,
                       int timeout_ms,
                       char *error,
                       size_t error_size)
{
    const char *address = connection->address;
    if (result != Q_OK && errno == EPROTO) { /* TLS 1.3 reports a refused client only now. */
        (void)snprintf(error, error_size, "no TLS connection to %s: %s", address,
                       transport_failure(&connection->transport, EPROTO));
        return Q_EUNAVAILABLE;
    }
    if (resp_connection_failed(connection, "ERR this port requires TLS")) {
        (void)snprintf(error, error_size, "%s requires TLS" CLI_TLS_HINT, address);
        return Q_EUNAVAILABLE;
    }
    if (result == Q_EUNKNOWN && errno == ETIMEDOUT) {
        (void)snprintf(error, error_size, "no answer from %s within %d ms", address, timeout_ms);
        return Q_EUNAVAILABLE;
    }
    if (result == Q_EUNKNOWN && buf_size(&connection->in) == 0) {
        (void)snprintf(error, error_size,
                       "%s hung up without an answer: it has stopped, has no room for another "
                       "client, or is no Redis server",
                       address);
        return Q_EUNAVAILABLE;
    }
    if (result != Q_OK) {
        (void)snprintf(error, error_size, "%s does not answer as a Redis server would", address);
        return Q_EUNAVAILABLE;
    }
    if (connection->items[0].type != RESP_TYPE_ERROR) {
        return Q_OK;
    }
    const struct bytes answer = connection->items[0].bytes;
    const bool is_wrong = resp_connection_failed(connection, "WRONGPASS");
    (void)snprintf(error, error_size, "%.*s%s", (int)answer.size, (const char *)answer.data,
                   is_wrong                ? credentials_hint(401)
                   : is_denied(connection) ? CREDENTIALS_HINT
                                           : "");
    return resp_connection_may_retry(connection) ? Q_EUNAVAILABLE : Q_EINVAL;
}

int resp_connection_prepare(struct resp_connection *connection,
                            const struct bytes *words,
                            size_t count,
                            int timeout_ms,
                            char *error,
                            size_t error_size)
{
    errno = 0;
    const int result = resp_connection_ask(connection, words, count, timeout_ms);
    return check_setup(connection, result, timeout_ms, error, error_size);
}

int resp_connection_select(struct resp_connection *connection,
                           const char *keyspace,
                           int timeout_ms,
                           char *error,
                           size_t error_size)
{
    const struct bytes words[] = {bytes_of_text("SELECT"), bytes_of_text(keyspace)};
    const int result = resp_connection_prepare(connection, words, 2, timeout_ms, error, error_size);
    if (result == Q_EINVAL && resp_connection_failed(connection, "ERR value is not an integer")) {
        (void)snprintf(error, error_size,
                       "there is no keyspace '%.100s': see quorate keyspace list", keyspace);
    }
    /* A connection begins in keyspace 0, so a denied SELECT 0 is harmless. */
    return result == Q_EINVAL && is_denied(connection) && strcmp(keyspace, "0") == 0 ? Q_OK
                                                                                     : result;
}

int resp_connection_dial(const char *address,
                         int timeout_ms,
                         struct resp_connection **out_connection,
                         char *error,
                         size_t error_size)
{
    const struct transport_tls *tls = NULL;
    *out_connection = NULL;
    return cli_tls_transport(&tls, error, error_size)
               ? resp_connection_dial_with(address, tls, timeout_ms, out_connection, error,
                                           error_size)
               : Q_EINVAL;
}

int resp_connection_dial_with(const char *address,
                              const struct transport_tls *tls,
                              int timeout_ms,
                              struct resp_connection **out_connection,
                              char *error,
                              size_t error_size)
{
    struct transport transport;
    *out_connection = NULL;
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)timeout_ms;
    const int result = socket_dial(address, tls, until_ms, &transport, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    struct resp_connection *connection = heap_alloc(sizeof *connection);
    connection->transport = transport;
    (void)snprintf(connection->address, sizeof connection->address, "%s", address);
    *out_connection = connection;
    return Q_OK;
}

static int ms_until(uint64_t at_ms)
{
    return (int)(at_ms - min_u64(at_ms, clock_monotonic_ms()));
}

/* Returns whether the node answers PING on a new connection. Any reply counts, even NOAUTH. */
static bool answers_ping(const char *address, uint64_t until_ms)
{
    const struct bytes ping = bytes_of_text("PING");
    struct resp_connection *probe = NULL;
    char error[200];
    const bool answers =
        resp_connection_dial(address, ms_until(until_ms), &probe, error, sizeof error) == Q_OK &&
        resp_connection_ask(probe, &ping, 1, ms_until(until_ms)) == Q_OK;
    resp_connection_free(probe);
    return answers;
}

/* A busy node takes seconds to hash a password. So the timeout restarts whenever the node answers a
 * PING on a second connection, while a node that hangs costs no extra time. */
static int log_in(struct resp_connection *connection,
                  const struct bytes words[3],
                  int timeout_ms,
                  char *error,
                  size_t error_size)
{
    const uint64_t began_ms = clock_monotonic_ms();
    uint64_t until_ms = began_ms + (uint64_t)timeout_ms;
    errno = 0;
    int result = send_command(connection, words, 3, timeout_ms);
    while (result == Q_OK && resp_connection_wait(connection, timeout_ms / 2) == Q_EAGAIN) {
        if (!answers_ping(connection->address, until_ms)) {
            errno = 0;
            break;
        }
        if (clock_monotonic_ms() >= began_ms + max_u64(LOGIN_MS_MAX, (uint64_t)timeout_ms)) {
            (void)snprintf(error, error_size,
                           "%s is too busy to check the password: it is short of CPU time, or "
                           "other logins come first",
                           connection->address);
            return Q_EUNAVAILABLE;
        }
        until_ms = clock_monotonic_ms() + (uint64_t)timeout_ms;
    }
    if (result == Q_OK) {
        result = errno == EPROTO ? Q_EUNKNOWN : take_only_reply(connection, ms_until(until_ms));
    }
    return check_setup(connection, result, timeout_ms, error, error_size);
}

int resp_connection_open(const char *address,
                         const char *keyspace,
                         int timeout_ms,
                         struct resp_connection **out_connection,
                         char *error,
                         size_t error_size)
{
    int result = resp_connection_dial(address, timeout_ms, out_connection, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    struct bytes login[3];
    const unsigned generation = credentials_generation();
    if (credentials_command(login)) {
        result = log_in(*out_connection, login, timeout_ms, error, error_size);
    }
    if (result == Q_EINVAL && resp_connection_failed(*out_connection, "WRONGPASS") &&
        credentials_reread(generation) && credentials_command(login)) {
        result = log_in(*out_connection, login, timeout_ms, error, error_size);
    }
    if (result == Q_OK && keyspace != NULL) {
        result = resp_connection_select(*out_connection, keyspace, timeout_ms, error, error_size);
    }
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
    transport_close(&connection->transport);
    buf_deinit(&connection->in);
    heap_free(connection->items);
    heap_free(connection);
}
