#include "cli/import/import_state.h"

#include "base/err.h"

/* A session_reply_fn; the context is set if the user lacks the command. */
static bool take_denial(void *context, size_t place, const struct resp_connection *connection)
{
    (void)place;
    static const char OLD_CLUSTER[] = "cluster version";
    const struct resp_reply_item *reply = &connection->items[0];
    bool *is_denied = context;
    *is_denied = resp_connection_failed(connection, "NOPERM");
    return reply->type != RESP_TYPE_ERROR || *is_denied ||
           resp_connection_failed(connection, "ERR unknown command") ||
           memmem(reply->bytes.data, reply->bytes.size, OLD_CLUSTER, sizeof OLD_CLUSTER - 1) !=
               NULL;
}

/* A session_reply_fn. */
static bool take_state(void *context, size_t place, const struct resp_connection *connection)
{
    (void)place;
    *(bool *)context =
        bytes_equal(connection->items[0].bytes, bytes_of_text(IMPORT_STATE_CUT_OVER));
    return true;
}

int import_state_set(const struct cluster_client *client,
                     struct cluster_session *reader,
                     const char *state,
                     uint64_t database,
                     bool is_all)
{
    char line[64];
    bool is_denied = false;
    (void)snprintf(line, sizeof line, "Q.IMPORT %s %llu%s\r\n", state, (unsigned long long)database,
                   is_all ? " ALL" : "");
    const int result = cluster_session_ask(reader, bytes_of_text(line), 1, take_denial, &is_denied);
    if (is_denied && strcmp(state, IMPORT_STATE_UNFINISHED) == 0) {
        cluster_complain(client, "warning: this user may not run Q.IMPORT, so a later export "
                                 "cannot tell whether the import was finished");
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
