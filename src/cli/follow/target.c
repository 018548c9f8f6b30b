#include "cli/follow/target.h"

#include "base/err.h"
#include "base/os/clock.h"

#include <stdarg.h>

struct cluster_session target_reader(const struct target *target, const char *keyspace)
{
    return cluster_session_for(target->client->locator, keyspace);
}

void target_init(struct target *target, const struct cluster_client *client, const char *keyspace)
{
    *target = (struct target){.client = client};
    target->first = target_reader(target, keyspace);
}

void target_deinit(struct target *target)
{
    cluster_session_close(&target->first);
}

int target_fail(struct target *target, int result, const char *format, ...)
{
    char text[TARGET_ERROR_SIZE]; /* An argument may be target->error. */
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    memcpy(target->error, text, sizeof text);
    return result;
}

struct asking {
    struct target *target;
    const char *keyspace;
    int result;
};

/* A session_reply_fn that records the first error reply. NOSPACE is retried, because a full disk
 * can be fixed while the importer waits. */
static bool note_error(void *context, size_t place, const struct resp_connection *connection)
{
    struct asking *asking = context;
    const struct resp_reply_item *reply = &connection->items[0];
    asking->result = place == 0 ? Q_OK : asking->result;
    if (reply->type == RESP_TYPE_ERROR && asking->result == Q_OK) {
        asking->result =
            target_fail(asking->target, Q_EINVAL, "keyspace %s: %.*s", asking->keyspace,
                        (int)reply->bytes.size, (const char *)reply->bytes.data);
    }
    return !resp_connection_failed(connection, "NOSPACE");
}

int target_ask(struct target *target,
               struct cluster_session *reader,
               struct bytes commands,
               size_t count)
{
    struct asking asking = {.target = target, .keyspace = reader->label};
    for (;;) {
        reader->deadline_ms =
            target->limit_ms > 0 ? clock_monotonic_ms() + (uint64_t)target->limit_ms : 0;
        const int result = cluster_session_ask(reader, commands, count, note_error, &asking);
        reader->deadline_ms = 0;
        if (result == Q_OK) {
            return asking.result;
        }
        (void)target_fail(target, result, "%s, keyspace %s: %s", reader->locator->address,
                          reader->label, reader->error);
        if (result == Q_EINVAL || target->wait == NULL) {
            return result;
        }
        target->wait(target->context);
    }
}

int target_ask_words(struct target *target,
                     struct cluster_session *reader,
                     const struct bytes *words,
                     size_t count)
{
    struct buf command = {0};
    resp_command(&command, words, count);
    const int result = target_ask(target, reader, buf_bytes(&command), 1);
    buf_deinit(&command);
    return result;
}

int target_ask_number(struct target *target,
                      struct cluster_session *reader,
                      const char *command,
                      int64_t *out_number)
{
    char line[128];
    (void)snprintf(line, sizeof line, "%s\r\n", command);
    const int result = target_ask(target, reader, bytes_of_text(line), 1);
    if (result == Q_OK) {
        *out_number = reader->connection->items[0].number;
    }
    return result;
}

int target_compare_and_set(struct target *target,
                           const char *key,
                           struct bytes old,
                           struct bytes value)
{
    const struct bytes set[] = {bytes_of_text("SET"), bytes_of_text(key), value,
                                bytes_of_text(old.size > 0 ? "IFEQ" : "NX"), old};
    const struct bytes get[] = {bytes_of_text("GET"), bytes_of_text(key)};
    struct buf commands = {0};
    resp_command(&commands, set, old.size > 0 ? 5 : 4);
    /* The reply of a repeated SET does not tell whether the first one took effect. */
    resp_command(&commands, get, 2);
    const int result = target_ask(target, &target->first, buf_bytes(&commands), 2);
    buf_deinit(&commands);
    return result;
}

int target_hold_expiry(struct target *target, struct cluster_session *reader)
{
    /* First a read of all shards waits out any outage, which would otherwise leave the outcome of
     * Q.HOLDEXPIRY unknown. */
    int64_t keys = 0;
    int result = target_ask_number(target, reader, EXACT_DBSIZE, &keys);
    if (result != Q_OK) {
        return result;
    }
    const uint64_t doubt_count = reader->doubt_count;
    int64_t shards = 0;
    result = target_ask_number(target, reader, "Q.HOLDEXPIRY", &shards);
    if (shards > 0) {
        return target_fail(target, Q_ESTALE, "keyspace %s was flushed or resharded", reader->label);
    }
    if (reader->doubt_count != doubt_count && result != Q_EINVAL) {
        return target_fail(target, Q_ESTALE, "the check for a flush of keyspace %s lost its reply",
                           reader->label);
    }
    return result;
}
