#include "cli/follow/target.h"

#include "base/err.h"
#include "cli/locator.h"

#include <stdarg.h>

struct import_reader target_reader(const struct target *target, const char *keyspace)
{
    struct import_reader reader = {.address = target->client->locator->address,
                                   .locator = target->client->locator,
                                   .timeout_ms = target->client->timeout_ms};
    (void)snprintf(reader.label, sizeof reader.label, "%s", keyspace);
    return reader;
}

void target_init(struct target *target, const struct cluster_client *client, const char *keyspace)
{
    *target = (struct target){.client = client};
    target->first = target_reader(target, keyspace);
}

void target_deinit(struct target *target)
{
    import_reader_deinit(&target->first);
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

/* An import_answer_fn. A full disk can be cured while the importer waits. */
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
               struct import_reader *reader,
               struct bytes commands,
               size_t count)
{
    struct asking asking = {.target = target, .keyspace = reader->label};
    for (;;) {
        const int result = import_reader_ask(reader, commands, count, note_error, &asking);
        if (result == Q_OK) {
            return asking.result;
        }
        (void)target_fail(target, result, "%s, keyspace %s: %s", reader->address, reader->label,
                          reader->error);
        if (result == Q_EINVAL || target->wait == NULL) {
            return result == Q_EINVAL ? Q_EINVAL : Q_EUNAVAILABLE;
        }
        import_reader_deinit(reader);
        (void)locator_fail_over(reader->locator); /* This node may be cut off from the others. */
        target->wait(target->context);
    }
}

int target_ask_number(struct target *target,
                      struct import_reader *reader,
                      const char *command,
                      int64_t *out_number)
{
    char line[32];
    (void)snprintf(line, sizeof line, "%s\r\n", command);
    const int result = target_ask(target, reader, bytes_of_text(line), 1);
    if (result == Q_OK) {
        *out_number = reader->connection->items[0].number;
    }
    return result;
}
