/* Sends commands to a Redis server, reconnects after an idle timeout, and turns refusals and broken
 * replies into error messages. */
#include "base/err.h"
#include "base/hash.h"
#include "base/os/clock.h"
#include "cli/connect/resp_batch.h"
#include "cli/import/redis/connection.h"

#include <poll.h>
#include <stdio.h>

/* An idle connection is checked after this time, which is below the smallest `timeout` of a server,
 * one second. */
#define IDLE_MS 900

int redis_fail(struct redis *redis, int result, const char *command)
{
    if (result == Q_OK) {
        const struct bytes text = redis_reply(redis)->bytes;
        (void)snprintf(redis->source.error, IMPORT_ERROR_SIZE, "%s refuses %s: %.*s%s",
                       redis->options.address, command, (int)(text.size < 300 ? text.size : 300),
                       (const char *)text.data,
                       resp_connection_failed(redis->connection, "NOAUTH")
                           ? " Give the password in REDISCLI_AUTH or in the URL"
                           : "");
        return Q_EINVAL;
    }
    (void)snprintf(redis->source.error, IMPORT_ERROR_SIZE, "%s %s", redis->options.address,
                   result == Q_EUNKNOWN ? "closed the connection, or does not answer"
                                        : "does not answer as a Redis server would");
    return result;
}

void redis_add(struct redis *redis, const char *command, struct bytes key)
{
    const struct bytes words[] = {bytes_of_text(command), key};
    resp_command(&redis->commands, words, 2);
}

/* Sends and clears `commands`. */
static int send_commands(struct redis *redis, struct buf *commands)
{
    const int result =
        resp_connection_send(redis->connection, buf_bytes(commands), redis->options.timeout_ms);
    buf_clear(commands);
    redis->used_at_ms = clock_monotonic_ms();
    return result == Q_OK ? Q_OK : redis_fail(redis, result, "");
}

/* Like redis_ask, but bypasses the queued commands. */
static int ask_first(struct redis *redis, const char *name, const struct bytes *args, size_t count)
{
    struct buf command = {0};
    buf_append_format(&command, "*%zu\r\n", count + 1);
    resp_word(&command, bytes_of_text(name));
    for (size_t i = 0; i < count; i++) {
        resp_word(&command, args[i]);
    }
    const int result = send_commands(redis, &command);
    buf_deinit(&command);
    return result == Q_OK ? redis_next_good(redis, name) : result;
}

int redis_log_in(struct redis *redis)
{
    const struct import_redis_options *options = &redis->options;
    if (options->password == NULL && options->user == NULL) {
        return Q_OK;
    }
    /* A user with `nopass` accepts any password. */
    const struct bytes args[] = {bytes_of_text(options->user != NULL ? options->user : ""),
                                 bytes_of_text(options->password != NULL ? options->password : "")};
    return options->user != NULL ? ask_first(redis, "AUTH", args, 2)
                                 : ask_first(redis, "AUTH", args + 1, 1);
}

/* Gives a new connection the state of the old one. Also checks that the server has not restarted,
 * because a SCAN cursor is valid only in the same process. */
static int resume(struct redis *redis)
{
    uint8_t text[20];
    const struct bytes number = resp_number((int64_t)redis->database, text);
    int result = redis_log_in(redis);
    if (result == Q_OK && redis->is_in_cluster) {
        (void)ask_first(redis, "READONLY", NULL, 0); /* Only a replica needs it. */
        redis->source.error[0] = '\0';
    }
    if (result == Q_OK && redis->database != 0) {
        result = ask_first(redis, "SELECT", &number, 1);
    }
    if (result != Q_OK || redis->run_digest == 0) {
        return result;
    }
    result = ask_first(redis, "INFO", NULL, 0);
    if (result == Q_OK &&
        hash_bytes(resp_info_field(redis_reply(redis)->bytes, "run_id")) != redis->run_digest) {
        (void)snprintf(redis->source.error, IMPORT_ERROR_SIZE,
                       "%s has restarted, or is another server now", redis->address);
        return Q_EUNAVAILABLE;
    }
    return result;
}

static int reconnect_if_timed_out(struct redis *redis)
{
    const bool is_scanning = redis->cursor[0] != '\0' && strcmp(redis->cursor, "0") != 0;
    struct pollfd watched = {.fd = redis->connection->transport.fd, .events = POLLRDHUP};
    if (clock_monotonic_ms() < redis->used_at_ms + IDLE_MS ||
        (is_scanning && redis->run_digest == 0) || poll(&watched, 1, 0) <= 0) {
        return Q_OK;
    }
    struct resp_connection *fresh = NULL;
    if (resp_connection_dial_with(redis->address, redis->options.tls, redis->options.timeout_ms,
                                  &fresh, redis->source.error, IMPORT_ERROR_SIZE) != Q_OK) {
        return Q_EUNAVAILABLE;
    }
    /* Swap only the transports, because callers hold pointers to the connection. */
    const struct transport closed = redis->connection->transport;
    redis->connection->transport = fresh->transport;
    fresh->transport = closed;
    resp_connection_free(fresh);
    return resume(redis) == Q_OK ? Q_OK : Q_EUNAVAILABLE;
}

int redis_send(struct redis *redis)
{
    const int result = reconnect_if_timed_out(redis);
    return result == Q_OK ? send_commands(redis, &redis->commands) : result;
}

int redis_select(struct redis *redis, uint64_t database)
{
    char line[32];
    (void)snprintf(line, sizeof line, "SELECT %llu", (unsigned long long)database);
    const int result = database != redis->database ? redis_query(redis, line) : Q_OK;
    redis->database = result == Q_OK ? database : redis->database;
    return result;
}

/* An error reply is not a failure here, because a key may have changed its type. */
int redis_next(struct redis *redis)
{
    const int result = resp_connection_next(redis->connection, redis->options.timeout_ms);
    return result == Q_OK ? Q_OK : redis_fail(redis, result, "");
}

int redis_next_good(struct redis *redis, const char *command)
{
    const int result = redis_next(redis);
    if (result == Q_OK && redis_reply(redis)->type == RESP_TYPE_ERROR) {
        return redis_fail(redis, Q_OK, command);
    }
    return result;
}

int redis_call(struct redis *redis, const struct bytes *words, size_t count)
{
    resp_command(&redis->commands, words, count);
    const int result = redis_send(redis);
    return result == Q_OK ? redis_next(redis) : result;
}

int redis_ask(struct redis *redis, const struct bytes *words, size_t count, const char *command)
{
    resp_command(&redis->commands, words, count);
    const int result = redis_send(redis);
    return result == Q_OK ? redis_next_good(redis, command) : result;
}

int redis_try(struct redis *redis, const char *line)
{
    resp_command_line(&redis->commands, line);
    const int result = redis_send(redis);
    return result == Q_OK ? redis_next(redis) : result;
}

int redis_query(struct redis *redis, const char *line)
{
    resp_command_line(&redis->commands, line);
    const int result = redis_send(redis);
    return result == Q_OK ? redis_next_good(redis, line) : result;
}
