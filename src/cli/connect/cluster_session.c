#include "cli/connect/cluster_session.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/connect/credentials.h"
#include "cli/connect/retry.h"

struct cluster_session cluster_session_for(struct locator *locator, const char *keyspace)
{
    struct cluster_session session = {.locator = locator,
                                      .level = "quorum",
                                      .timeout_ms = locator->timeout_ms,
                                      .max_idle_ms = locator->timeout_ms * 3 / 4,
                                      .learns_members = true,
                                      .orders_by_shard = true,
                                      .stops_trailing_options = true};
    cluster_session_select(&session, keyspace);
    return session;
}

void cluster_session_close(struct cluster_session *session)
{
    resp_connection_free(session->connection);
    session->connection = NULL;
    session->is_identified = false;
}

void cluster_session_select(struct cluster_session *session, const char *keyspace)
{
    cluster_session_close(session);
    (void)snprintf(session->label, sizeof session->label, "%s", keyspace);
}

/* Returns the timeout for the next wait for the node. */
static int wait_ms(const struct cluster_session *session)
{
    if (session->deadline_ms == 0) {
        return session->timeout_ms;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    const uint64_t left_ms = session->deadline_ms > now_ms ? session->deadline_ms - now_ms : 1;
    return left_ms < (uint64_t)session->timeout_ms ? (int)left_ms : session->timeout_ms;
}

static bool is_overdue(const struct cluster_session *session)
{
    return session->deadline_ms != 0 && clock_monotonic_ms() >= session->deadline_ms;
}

/* ---- connecting ---- */

/* Runs a setup command of up to three words; `second` and `third` may be NULL. Results are as for
 * resp_connection_prepare. */
static int prepare(struct cluster_session *session,
                   const char *name,
                   const char *second,
                   const char *third)
{
    const struct bytes words[] = {bytes_of_text(name), bytes_of_text(second != NULL ? second : ""),
                                  bytes_of_text(third != NULL ? third : "")};
    return resp_connection_prepare(session->connection, words,
                                   (size_t)1 + (second != NULL) + (third != NULL), wait_ms(session),
                                   session->error, sizeof session->error);
}

/* The reply to Q.IDENTITY has the cluster id, the node's address, and those of the others. */
static void learn_members(const struct cluster_session *session)
{
    const struct resp_connection *reply = session->connection;
    for (size_t i = 3; i < reply->item_count && session->learns_members; i++) {
        char own[ENDPOINT_SIZE];
        char other[ENDPOINT_SIZE];
        bytes_to_text(reply->items[2].bytes, own, sizeof own);
        bytes_to_text(reply->items[i].bytes, other, sizeof other);
        locator_learn(session->locator, own, other);
    }
}

static int identify(struct cluster_session *session)
{
    const struct resp_connection *reply = session->connection;
    char id[CLUSTER_ID_TEXT_SIZE] = "";
    int result = prepare(session, "Q.IDENTITY", NULL, NULL);
    if (result == Q_OK && reply->item_count > 1) {
        bytes_to_text(reply->items[1].bytes, id, sizeof id);
    }
    if (result == Q_EUNAVAILABLE) {
        return result;
    }
    if (resp_connection_failed(reply, "NOAUTH")) {
        return Q_OK; /* Without a login nothing works yet. The id is checked at the next use. */
    }
    result = locator_check_cluster(session->locator, id, session->error, sizeof session->error);
    session->is_refused = result == Q_EINVAL;
    session->is_identified = strcmp(id, NO_CLUSTER) != 0;
    if (result == Q_OK) {
        learn_members(session);
    }
    return result == Q_OK ? Q_OK : Q_EUNAVAILABLE;
}

static int connect_to_node(struct cluster_session *session)
{
    struct resp_connection *connection = NULL;
    int result = resp_connection_open(session->locator->address, NULL, wait_ms(session),
                                      &connection, session->error, sizeof session->error);
    session->connection = connection;
    session->move_count = session->locator->move_count;
    session->is_refused = false;
    /* Before SELECT, which can create a keyspace. */
    result = result == Q_OK ? identify(session) : result;
    if (result == Q_OK && session->is_restore && /* Release 0.7.0 refuses it, and needs none. */
        prepare(session, "Q.IDENTITY", "RESTORE", NULL) == Q_EUNAVAILABLE) {
        result = Q_EUNAVAILABLE;
    }
    if (result == Q_OK) {
        result = resp_connection_select(connection, session->label, wait_ms(session),
                                        session->error, sizeof session->error);
    }
    if (result == Q_OK && session->level[0] != '\0') {
        result = prepare(session, "CLIENT", "LEVEL", session->level);
        if (resp_connection_failed(connection, "ERR unknown subcommand") ||
            resp_connection_failed(connection, "ERR Unknown subcommand")) {
            (void)snprintf(session->error, sizeof session->error, "this is no node of Quorate");
        }
    }
    if (result == Q_OK && session->orders_by_shard && /* Release 0.7.0 has no other order. */
        prepare(session, "CLIENT", "ORDER", "SHARD") == Q_EUNAVAILABLE) {
        result = Q_EUNAVAILABLE;
    }
    if (result == Q_OK && session->max_idle_ms > 0) {
        char ms[12];
        (void)snprintf(ms, sizeof ms, "%d", session->max_idle_ms);
        result = prepare(session, "CLIENT", "MAX-IDLE", ms);
    }
    if (result == Q_OK && session->stops_trailing_options) {
        result = prepare(session, "CLIENT", "TRAILING-OPTIONS", "OFF");
    }
    if (result != Q_OK) {
        session->is_refused |= strstr(session->error, CREDENTIALS_HINT) != NULL;
        cluster_session_close(session);
    }
    return result;
}

int cluster_session_open(struct cluster_session *session)
{
    const uint64_t idle_ms = clock_monotonic_ms() - session->used_at_ms;
    const bool is_expired = session->max_idle_ms > 0 && idle_ms >= (uint64_t)session->max_idle_ms;
    session->used_at_ms += idle_ms;
    if (session->connection != NULL && !is_expired &&
        session->move_count == session->locator->move_count &&
        (session->is_identified || identify(session) == Q_OK)) {
        return Q_OK;
    }
    cluster_session_close(session);
    int result = connect_to_node(session);
    for (size_t left = locator_node_count(session->locator) - 1;
         result == Q_EUNAVAILABLE && left > 0 && locator_fail_over(session->locator); left--) {
        result = connect_to_node(session);
    }
    return session->is_refused ? Q_EINVAL : result;
}

/* ---- commands ---- */

/* Takes the result of a send or a read, and closes the session if that failed. */
static int after_transfer(struct cluster_session *session, int result)
{
    if (result == Q_OK) {
        return Q_OK;
    }
    (void)snprintf(session->error, sizeof session->error, "the connection broke");
    cluster_session_close(session);
    return Q_EUNAVAILABLE;
}

int cluster_session_send(struct cluster_session *session, struct bytes commands)
{
    return after_transfer(session,
                          resp_connection_send(session->connection, commands, wait_ms(session)));
}

int cluster_session_next(struct cluster_session *session)
{
    return after_transfer(session, resp_connection_next(session->connection, wait_ms(session)));
}

int cluster_session_ask(struct cluster_session *session,
                        struct bytes commands,
                        size_t count,
                        session_reply_fn take,
                        void *context)
{
    struct retry retry = retry_begin(session->locator, session->timeout_ms);
    int result = Q_OK;
    do {
        bool is_answered = true;
        result = cluster_session_open(session);
        const bool is_open = result == Q_OK;
        result = is_open ? cluster_session_send(session, commands) : result;
        for (size_t i = 0; i < count && result == Q_OK; i++) {
            result = cluster_session_next(session);
            const struct resp_connection *reply = session->connection;
            session->doubt_count +=
                result == Q_OK && resp_connection_outcome(reply) == REPLY_OUTCOME_IN_DOUBT;
            if (result == Q_OK && is_answered &&
                (resp_connection_may_retry(reply) || (take != NULL && !take(context, i, reply)))) {
                bytes_to_text(reply->items[0].bytes, session->error, sizeof session->error);
                is_answered = false;
            }
        }
        session->doubt_count += is_open && result != Q_OK;
        result = is_answered ? result : Q_EUNAVAILABLE;
    } while (result != Q_OK && !session->is_refused && !is_overdue(session) && retry_again(&retry));
    return result;
}

int cluster_session_ask_number(struct cluster_session *session,
                               const char *command,
                               int64_t *out_number)
{
    char line[80];
    (void)snprintf(line, sizeof line, "%s\r\n", command);
    const int result = cluster_session_ask(session, bytes_of_text(line), 1, NULL, NULL);
    if (result != Q_OK) {
        return result;
    }
    if (session->connection->items[0].type != RESP_TYPE_INTEGER) {
        bytes_to_text(session->connection->items[0].bytes, session->error, sizeof session->error);
        return Q_EINVAL;
    }
    *out_number = session->connection->items[0].number;
    return Q_OK;
}

/* Sends the batch once, and leaves the unfinished commands in it. Returns false if a refusal fails
 * the batch. */
static bool write_once(struct cluster_session *session,
                       struct resp_batch *batch,
                       session_refusal_fn refused,
                       void *context)
{
    struct resp_batch again = {0};
    bool goes_on = true;
    int result = cluster_session_send(session, buf_bytes(&batch->bytes));
    for (size_t i = 0; i < batch->count && goes_on; i++) {
        result = result == Q_OK ? cluster_session_next(session) : result;
        if (result == Q_OK && session->connection->items[0].type != RESP_TYPE_ERROR) {
            continue;
        }
        if (result == Q_OK) {
            bytes_to_text(session->connection->items[0].bytes, session->error,
                          sizeof session->error);
        }
        if (result != Q_OK || resp_connection_may_retry(session->connection)) {
            resp_batch_add_written(&again, resp_batch_at(batch, i));
        } else {
            goes_on = refused != NULL && refused(context, resp_batch_at(batch, i), session->error);
        }
    }
    resp_batch_deinit(batch);
    *batch = again;
    return goes_on;
}

int cluster_session_write(struct cluster_session *session,
                          struct resp_batch *batch,
                          session_refusal_fn refused,
                          void *context)
{
    struct retry retry = retry_begin(session->locator, session->timeout_ms);
    while (batch->count > 0) {
        const size_t count = batch->count;
        const bool is_open = cluster_session_open(session) == Q_OK;
        if (is_open ? !write_once(session, batch, refused, context) : session->is_refused) {
            cluster_session_close(session); /* Replies may be unread. */
            return Q_EINVAL;
        }
        if (batch->count < count) {
            retry = retry_begin(session->locator, session->timeout_ms);
        }
        if (batch->count > 0 && !retry_again(&retry)) {
            return Q_EUNAVAILABLE;
        }
    }
    return Q_OK;
}
