#include "cli/keys/key_request.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/connect/credentials.h"
#include "cli/connect/retry.h"
#include "cli/text/terminal.h"

#include <stdarg.h>
#include <unistd.h>

enum outcome {
    OUTCOME_ANSWERED,
    OUTCOME_NOTHING_DONE, /* The node refused the request without effect; a retry may succeed. */
    OUTCOME_LOST,         /* The request may or may not have taken effect. */
    OUTCOME_UNREACHABLE,
    OUTCOME_REFUSED /* The login, the keyspace or the cluster is wrong. */
};

/* Sends the command, and reads the reply. */
static int send_request(struct key_request *request)
{
    struct buf command = {0};
    key_request_encode(request, &command);
    request->sent_at_ms = clock_monotonic_ms();
    const int result = cluster_session_send(&request->session, buf_bytes(&command));
    buf_deinit(&command);
    return result == Q_OK ? cluster_session_next(&request->session) : result;
}

static enum outcome try_once(struct key_request *request, uint64_t until_ms)
{
    struct cluster_session *session = &request->session;
    const uint64_t now_ms = clock_monotonic_ms();
    session->timeout_ms = now_ms < until_ms ? (int)(until_ms - now_ms) : 1;
    int result = cluster_session_open(session);
    if (result != Q_OK) {
        return result == Q_EINVAL ? OUTCOME_REFUSED : OUTCOME_UNREACHABLE;
    }
    result = send_request(request);
    if (result == Q_OK && resp_connection_failed(session->connection, "ERR REQID needs")) {
        request->has_id = false; /* A leaderless keyspace; nothing was done. */
        result = send_request(request);
    }
    if (result != Q_OK) {
        (void)snprintf(session->error, sizeof session->error, "%s has not answered",
                       session->locator->address);
        return OUTCOME_LOST;
    }
    if (resp_connection_outcome(session->connection) == REPLY_OUTCOME_IN_DOUBT) {
        return OUTCOME_LOST;
    }
    return resp_connection_may_retry(session->connection) ? OUTCOME_NOTHING_DONE : OUTCOME_ANSWERED;
}

static void make_id(struct key_request *request)
{
    request->has_id = request->is_write;
    if (request->is_write) { /* The process id and the clocks make the id unique. */
        (void)snprintf(request->id, sizeof request->id, "%llu-cli%ld_%llx",
                       (unsigned long long)clock_wall_ms(), (long)getpid(),
                       (unsigned long long)clock_monotonic_us());
    }
}

/* Returns the outcome of the last attempt. */
static enum outcome try_while_safe(struct key_request *request)
{
    struct cluster_session *session = &request->session;
    struct retry retry = retry_begin(session->locator, request->verb->client->timeout_ms);
    retry.is_deadline_final = !session->learns_members;
    request->is_in_doubt = false;
    for (;;) {
        const enum outcome outcome = try_once(request, retry.until_ms);
        if (outcome == OUTCOME_ANSWERED) {
            /* Both are checked before the request id, so the outcome stays unknown. */
            request->is_in_doubt &= resp_connection_failed(session->connection, "NOSPACE") ||
                                    resp_connection_failed(session->connection, "OOM");
            return outcome;
        }
        request->is_in_doubt |= outcome == OUTCOME_LOST && request->is_write;
        const bool may_repeat = request->is_in_doubt
                                    ? request->has_id && !session->is_refused
                                    : outcome != OUTCOME_UNREACHABLE && outcome != OUTCOME_REFUSED;
        if (!may_repeat || !retry_again(&retry)) {
            return outcome;
        }
    }
}

void key_request_begin(struct key_request *request, bool is_write, const char *name, ...)
{
    request->count = 0;
    request->is_write = is_write;
    va_list words;
    va_start(words, name);
    for (const char *word = name; word != NULL; word = va_arg(words, const char *)) {
        key_request_add(request, bytes_of_text(word));
    }
    va_end(words);
}

void key_request_add(struct key_request *request, struct bytes word)
{
    Q_CHECK(request->count < KEY_REQUEST_WORDS_MAX);
    request->words[request->count++] = word;
}

void key_request_encode(const struct key_request *request, struct buf *out)
{
    struct bytes options[5] = {bytes_of_text("Q.WITH")};
    size_t count = 1;
    if (request->verb->level[0] != '\0') {
        options[count++] = bytes_of_text("LEVEL");
        options[count++] = bytes_of_text(request->verb->level);
    }
    if (request->has_id) {
        options[count++] = bytes_of_text("REQID");
        options[count++] = bytes_of_text(request->id);
    }
    /* Q.WITH is only for commands on data. */
    if (bytes_equal_word(request->words[0], "Q.WATCH") ||
        bytes_equal_word(request->words[0], "INFO")) {
        count = 0;
    }
    buf_append_format(out, "*%zu\r\n", count + request->count);
    for (size_t i = 0; i < count + request->count; i++) {
        resp_word(out, i < count ? options[i] : request->words[i - count]);
    }
}

int key_request_try(struct key_request *request)
{
    struct cluster_session *session = &request->session;
    session->locator = request->verb->client->locator;
    (void)snprintf(session->label, sizeof session->label, "%s", request->verb->keyspace);
    make_id(request);
    const enum outcome outcome = try_while_safe(request);
    if (session->connection != NULL) {
        const struct resp_reply_item *answer = key_request_answer(request);
        if (answer->type != RESP_TYPE_ERROR) {
            return Q_OK;
        }
        (void)snprintf(session->error, sizeof session->error, "%.*s%s", (int)answer->bytes.size,
                       (const char *)answer->bytes.data,
                       resp_connection_failed(session->connection, "NOAUTH") ? CREDENTIALS_HINT
                                                                             : "");
    }
    return outcome == OUTCOME_ANSWERED || outcome == OUTCOME_REFUSED ? Q_EINVAL : Q_EUNAVAILABLE;
}

enum cli_exit key_request_fail(const struct key_request *request)
{
    key_command_error(request->verb, "%s", request->session.error);
    if (request->is_in_doubt) {
        key_command_error(request->verb, "it may have been done or not: look before you repeat it");
    }
    return request->is_in_doubt ? CLI_OUTCOME_UNKNOWN : CLI_ERROR;
}

enum cli_exit key_request_run(struct key_request *request)
{
    return key_request_try(request) == Q_OK ? CLI_OK : key_request_fail(request);
}

const struct resp_reply_item *key_request_answer(const struct key_request *request)
{
    Q_CHECK(request->session.connection != NULL);
    return request->session.connection->items;
}

void key_command_error(const struct key_command *verb, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    (void)fprintf(verb->client->errors, "quorate %s: ", verb->client->command);
    terminal_write(verb->client->errors, bytes_of_text(text), TERMINAL_MESSAGE);
    (void)fputc('\n', verb->client->errors);
}

json_t *key_command_json(const struct key_command *verb, struct bytes bytes)
{
    json_t *text = json_stringn((const char *)bytes.data, bytes.size);
    if (text == NULL) {
        key_command_error(verb, "the data is not UTF-8 text, which JSON needs: use `-o plain`");
    }
    return text;
}
