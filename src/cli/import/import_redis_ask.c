/* Commands to the source of an import, and what becomes of an answer that is none. */
#include "base/err.h"
#include "cli/import/import_redis_private.h"
#include "cli/resp_batch.h"

#include <stdio.h>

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
                   result == Q_EUNKNOWN ? "broke off, or does not answer"
                                        : "does not answer as a Redis server would");
    return result;
}

void redis_add(struct redis *redis, const char *command, struct bytes key)
{
    const struct bytes words[] = {bytes_of_text(command), key};
    resp_command(&redis->commands, words, 2);
}

/* Sends what was added. */
int redis_send(struct redis *redis)
{
    const int result = resp_connection_send(redis->connection, buf_bytes(&redis->commands),
                                            redis->options.timeout_ms);
    buf_clear(&redis->commands);
    return result == Q_OK ? Q_OK : redis_fail(redis, result, "");
}

/* The next reply. An error is a reply like others: what has changed its type is asked in vain. */
int redis_next(struct redis *redis)
{
    const int result = resp_connection_next(redis->connection, redis->options.timeout_ms);
    return result == Q_OK ? Q_OK : redis_fail(redis, result, "");
}

/* The only reply, which is no error. `command` for people. */
int redis_next_good(struct redis *redis, const char *command)
{
    const int result = redis_next(redis);
    if (result == Q_OK && redis_reply(redis)->type == RESP_TYPE_ERROR) {
        return redis_fail(redis, Q_OK, command);
    }
    return result;
}

int redis_ask(struct redis *redis, const struct bytes *words, size_t count, const char *command)
{
    resp_command(&redis->commands, words, count);
    const int result = redis_send(redis);
    return result == Q_OK ? redis_next_good(redis, command) : result;
}

int redis_try(struct redis *redis, const char *name, const char *argument)
{
    const struct bytes words[] = {bytes_of_text(name), bytes_of_text(argument)};
    resp_command(&redis->commands, words, argument[0] != '\0' ? 2 : 1);
    const int result = redis_send(redis);
    return result == Q_OK ? redis_next(redis) : result;
}
