#include "cli/import/state.h"

#include "base/err.h"

/* A session_reply_fn. Sets the bool at `context` if the user may not run the command. */
static bool take_denial(void *context, size_t place, const struct resp_connection *connection)
{
    (void)place;
    const struct resp_reply_item *reply = &connection->items[0];
    bool *is_denied = context;
    *is_denied = reply->type == RESP_TYPE_ERROR;
    return !*is_denied || resp_connection_failed(connection, "NOPERM");
}

static int try_command(struct cluster_session *reader, const char *line, bool *out_is_denied)
{
    return cluster_session_ask(reader, bytes_of_text(line), 1, take_denial, out_is_denied);
}

static int set_marker(const struct cluster_client *client, struct cluster_session *reader)
{
    bool is_denied = false;
    /* A user who could not delete the marker must not set it. */
    int result = try_command(reader, "DEL " IMPORT_MARKER ":probe\r\n", &is_denied);
    if (result == Q_OK && !is_denied) {
        result = try_command(reader, "SET " IMPORT_MARKER " 1\r\n", &is_denied);
    }
    if (result == Q_OK && is_denied) {
        cluster_error(client,
                      "warning: this user can neither run Q.IMPORT nor write the key " IMPORT_MARKER
                      ", so `export --flush` cannot tell whether the import was finished");
    }
    return result;
}

/* A session_reply_fn. */
static bool take_state(void *context, size_t place, const struct resp_connection *connection)
{
    (void)place;
    *(bool *)context =
        bytes_equal(connection->items[0].bytes, bytes_of_text(import_state_text(IMPORT_CUT_OVER)));
    return true;
}

int import_state_set(const struct cluster_client *client,
                     struct cluster_session *reader,
                     struct import_record record)
{
    char line[64];
    bool is_denied = false;
    (void)snprintf(line, sizeof line, "Q.IMPORT %s %u%s DIGEST %u\r\n",
                   import_state_text(record.state), (unsigned)record.database,
                   record.is_all ? " ALL" : "", (unsigned)record.write_digest);
    const int result = try_command(reader, line, &is_denied);
    if (result != Q_OK) {
        return result;
    }
    if (record.state != IMPORT_UNFINISHED) {
        return try_command(reader, "DEL " IMPORT_MARKER "\r\n", &is_denied);
    }
    return is_denied ? set_marker(client, reader) : Q_OK;
}

int import_state_count_keys(struct cluster_session *reader, int64_t *out_count)
{
    bool is_denied = false;
    int result = cluster_session_ask_number(reader, "DBSIZE", out_count);
    if (result == Q_OK && *out_count > 0) {
        result = try_command(reader, IMPORT_COUNT_OWN_KEYS "\r\n", &is_denied);
        *out_count -= result == Q_OK && !is_denied ? reader->connection->items[0].number : 0;
    }
    return result;
}

bool import_state_is_cut_over(struct cluster_session *reader)
{
    bool is_cut_over = false;
    return cluster_session_ask(reader, bytes_of_text("Q.IMPORT\r\n"), 1, take_state,
                               &is_cut_over) == Q_OK &&
           is_cut_over;
}
