#include "cli/import/import_reader.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/credentials.h"
#include "cli/locator.h"

#include <poll.h>
#include <stdio.h>

#define PAUSE_MS 50

static int say(struct import_reader *reader, int result, const char *text)
{
    (void)snprintf(reader->error, sizeof reader->error, "%s", text);
    return result;
}

void import_reader_deinit(struct import_reader *reader)
{
    resp_connection_free(reader->connection);
    reader->connection = NULL;
}

int import_reader_open(struct import_reader *reader)
{
    const struct bytes words[] = {bytes_of_text("CLIENT"), bytes_of_text("LEVEL"),
                                  bytes_of_text("quorum")}; /* Only leaderless keyspaces have it. */
    struct resp_connection *connection = NULL;
    int result = resp_connection_open(reader->address, reader->label, reader->timeout_ms,
                                      &connection, reader->error, sizeof reader->error);
    reader->connection = connection;
    if (result != Q_OK) {
        return result;
    }
    result = resp_connection_negotiate_options(reader->connection, reader->timeout_ms);
    reader->has_option_prefix = reader->connection->has_option_prefix;
    if (result == Q_OK) {
        result = resp_connection_ask(reader->connection, words, 3, reader->timeout_ms);
    }
    if (result == Q_OK && reader->connection->items[0].type == RESP_TYPE_STATUS) {
        return Q_OK;
    }
    if (result == Q_OK && (resp_connection_failed(connection, "NOAUTH") ||
                           resp_connection_failed(connection, "NOPERM"))) {
        const struct bytes text = connection->items[0].bytes;
        (void)snprintf(reader->error, sizeof reader->error, "%.*s" CREDENTIALS_HINT,
                       (int)(text.size < 300 ? text.size : 300), (const char *)text.data);
    } else {
        (void)say(reader, result, "this is no node of Quorate");
    }
    import_reader_deinit(reader);
    return result == Q_OK ? Q_EINVAL : result;
}

/* All answers are taken from the connection, also behind one that is none. */
static int ask_once(struct import_reader *reader,
                    struct bytes commands,
                    size_t count,
                    import_answer_fn take,
                    void *context)
{
    struct resp_connection *connection = reader->connection;
    bool is_refused = false;
    int result = resp_connection_send(connection, commands, reader->timeout_ms);
    for (size_t i = 0; i < count && result == Q_OK; i++) {
        result = resp_connection_next(connection, reader->timeout_ms);
        if (result != Q_OK || is_refused) {
            continue;
        }
        if (resp_connection_may_retry(connection) || !take(context, i, connection)) {
            const struct bytes text = connection->items[0].bytes;
            (void)snprintf(reader->error, sizeof reader->error, "%.*s",
                           (int)(text.size < 300 ? text.size : 300), (const char *)text.data);
            is_refused = true;
        }
    }
    if (result != Q_OK) {
        import_reader_deinit(reader);
        return say(reader, result, "the connection broke");
    }
    return is_refused ? Q_EAGAIN : Q_OK;
}

int import_reader_ask(struct import_reader *reader,
                      struct bytes commands,
                      size_t count,
                      import_answer_fn take,
                      void *context)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)reader->timeout_ms;
    for (;;) {
        int result = reader->connection != NULL ? Q_OK : import_reader_open(reader);
        if (result == Q_OK) {
            result = ask_once(reader, commands, count, take, context);
        }
        /* A keyspace that is unknown may be new, but a refused login stays refused. */
        const bool is_denied =
            result == Q_EINVAL && strstr(reader->error, CREDENTIALS_HINT) != NULL;
        if (result == Q_OK || is_denied || clock_monotonic_ms() >= until_ms) {
            return result;
        }
        if (result == Q_EUNAVAILABLE) {
            (void)locator_fail_over(reader->locator);
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
}
