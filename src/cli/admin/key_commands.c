#include "cli/admin/key_commands.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/text/glob.h"
#include "cli/connect/cluster_client.h"
#include "cli/connect/cluster_session.h"
#include "cli/connect/credentials.h"
#include "cli/connect/retry.h"
#include "cli/text/terminal.h"

#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#define WORDS_MAX  256
#define SCAN_COUNT 1000

struct key_request {
    const struct key_command *verb;
    struct bytes words[WORDS_MAX];
    size_t count;
    bool has_id;   /* A request id is sent. Leaderless keyspaces refuse one. */
    char id[64];   /* The request id of a write. */
    bool is_write; /* A write may have taken effect although its reply is lost. */
    struct cluster_session session;
};

__attribute__((format(printf, 2, 3))) static void print_error(const struct key_command *verb,
                                                              const char *format,
                                                              ...)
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

static void add_bytes(struct key_request *request, struct bytes word)
{
    Q_CHECK(request->count < WORDS_MAX);
    request->words[request->count++] = word;
}

static void add_word(struct key_request *request, const char *word)
{
    add_bytes(request, bytes_of_text(word));
}

/* ---- sending requests ---- */

static const struct resp_reply_item *answer_to(const struct key_request *request)
{
    Q_CHECK(request->session.connection != NULL);
    return &request->session.connection->items[0];
}

/* Returns CLI_OK, or prints the reply and returns CLI_ERROR if the reply is an error. */
static enum cli_exit check_answer(const struct key_request *request)
{
    const struct resp_reply_item *answer = answer_to(request);
    if (answer->type != RESP_TYPE_ERROR) {
        return CLI_OK;
    }
    print_error(request->verb, "%.*s%s", (int)answer->bytes.size, (const char *)answer->bytes.data,
                resp_connection_failed(request->session.connection, "NOAUTH") ? CREDENTIALS_HINT
                                                                              : "");
    return CLI_ERROR;
}

/* Sends the command with its LEVEL and REQID options, and reads the reply. */
static int send_request(struct key_request *request)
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
    struct buf command = {0};
    buf_append_format(&command, "*%zu\r\n", count + request->count);
    for (size_t i = 0; i < count + request->count; i++) {
        resp_word(&command, i < count ? options[i] : request->words[i - count]);
    }
    const int result = cluster_session_send(&request->session, buf_bytes(&command));
    buf_deinit(&command);
    return result == Q_OK ? cluster_session_next(&request->session) : result;
}

enum outcome {
    OUTCOME_ANSWERED,
    OUTCOME_NOTHING_DONE, /* The node refused the request without effect; a retry may succeed. */
    OUTCOME_LOST,         /* The request may or may not have taken effect. */
    OUTCOME_UNREACHABLE
};

static enum outcome try_once(struct key_request *request, uint64_t until_ms)
{
    struct cluster_session *session = &request->session;
    const uint64_t now_ms = clock_monotonic_ms();
    session->timeout_ms = now_ms < until_ms ? (int)(until_ms - now_ms) : 1;
    if (cluster_session_open(session) != Q_OK) {
        return OUTCOME_UNREACHABLE;
    }
    int result = send_request(request);
    if (result == Q_OK && resp_connection_failed(session->connection, "ERR REQID needs")) {
        request->has_id = false; /* A leaderless keyspace; nothing was done. */
        result = send_request(request);
    }
    if (result != Q_OK) {
        (void)snprintf(session->error, sizeof session->error, "%s has not answered",
                       session->locator->address);
        return OUTCOME_LOST;
    }
    if (resp_connection_outcome(request->session.connection) == REPLY_OUTCOME_IN_DOUBT) {
        return OUTCOME_LOST;
    }
    return resp_connection_may_retry(request->session.connection) ? OUTCOME_NOTHING_DONE
                                                                  : OUTCOME_ANSWERED;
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

/* Sends the request, retrying while that is safe. Returns CLI_OK if a reply has arrived and is not
 * an error. Otherwise prints an error message. */
static enum cli_exit run_request(struct key_request *request)
{
    struct cluster_session *session = &request->session;
    session->locator = request->verb->client->locator;
    (void)snprintf(session->label, sizeof session->label, "%s", request->verb->keyspace);
    struct retry retry = retry_begin(session->locator, request->verb->client->timeout_ms);
    retry.is_deadline_final = !session->learns_members;
    make_id(request);
    /* An attempt may have taken effect. A later refusal does not clear this. */
    bool is_in_doubt = false;
    bool may_repeat = true;
    while (may_repeat) {
        const enum outcome outcome = try_once(request, retry.until_ms);
        if (is_in_doubt && session->connection != NULL &&
            (resp_connection_failed(session->connection, "NOSPACE") ||
             resp_connection_failed(session->connection, "OOM"))) {
            break; /* Both are checked before the request id, so the outcome stays unknown. */
        }
        if (outcome == OUTCOME_ANSWERED) {
            return check_answer(request);
        }
        is_in_doubt = is_in_doubt || (outcome == OUTCOME_LOST && request->is_write);
        const bool is_harmless = !is_in_doubt || request->has_id;
        may_repeat = is_harmless && !session->is_refused &&
                     (outcome != OUTCOME_UNREACHABLE || is_in_doubt) && retry_again(&retry);
    }
    if (request->session.connection != NULL) {
        (void)check_answer(request);
    } else {
        print_error(request->verb, "%s", session->error);
    }
    if (is_in_doubt) {
        print_error(request->verb, "it may have been done or not: look before you repeat it");
    }
    return is_in_doubt ? CLI_OUTCOME_UNKNOWN : CLI_ERROR;
}

/* ---- one key ---- */

/* Returns `bytes` as a JSON string. Prints an error and returns NULL if they are not UTF-8. */
static json_t *json_text(const struct key_command *verb, struct bytes bytes)
{
    json_t *text = json_stringn((const char *)bytes.data, bytes.size);
    if (text == NULL) {
        print_error(verb,
                    "the data is not UTF-8 text, which JSON needs: `-o plain` prints it as it is");
    }
    return text;
}

static enum cli_exit print_value(const struct key_command *verb,
                                 struct bytes key,
                                 struct bytes value)
{
    if (verb->client->output == CLI_JSON) {
        json_t *text = json_text(verb, value);
        if (text == NULL) {
            return CLI_ERROR;
        }
        cluster_print_json_new(json_pack("{so* so}", "key",
                                         json_stringn((const char *)key.data, key.size), "value",
                                         text),
                               verb->client->out);
        return CLI_OK;
    }
    terminal_write(verb->client->out, value, TERMINAL_VALUE);
    if (verb->client->output == CLI_TABLE) {
        (void)fputc('\n', verb->client->out);
    }
    return CLI_OK;
}

enum cli_exit key_command_get(const struct key_command *verb, struct bytes key)
{
    struct key_request request = {.verb = verb};
    add_word(&request, "GET");
    add_bytes(&request, key);
    enum cli_exit code = run_request(&request);
    if (code == CLI_OK && answer_to(&request)->type == RESP_TYPE_NIL) {
        print_error(verb, "there is no key '%.*s'", (int)key.size, (const char *)key.data);
        code = CLI_KEY_NOT_FOUND;
    } else if (code == CLI_OK) {
        code = print_value(verb, key, answer_to(&request)->bytes);
    }
    cluster_session_close(&request.session);
    return code;
}

enum cli_exit key_command_put(const struct key_command *verb,
                              struct bytes key,
                              struct bytes value,
                              const struct key_command_terms *terms)
{
    char expires_ms[24];
    struct key_request request = {.verb = verb, .is_write = true};
    add_word(&request, "SET");
    add_bytes(&request, key);
    add_bytes(&request, value);
    if (terms->only_new) {
        add_word(&request, "NX");
    }
    if (terms->only_there) { /* The node refuses NX together with XX. */
        add_word(&request, "XX");
    }
    if (terms->expected != NULL) {
        add_word(&request, "IFEQ");
        add_word(&request, terms->expected);
    }
    if (terms->expires_ms > 0) {
        (void)snprintf(expires_ms, sizeof expires_ms, "%llu",
                       (unsigned long long)terms->expires_ms);
        add_word(&request, "PX");
        add_word(&request, expires_ms);
    }
    enum cli_exit code = run_request(&request);
    if (code == CLI_OK && answer_to(&request)->type == RESP_TYPE_NIL) {
        print_error(verb, "nothing was written: the condition does not hold");
        code = CLI_CONDITION_FAILED;
    }
    cluster_session_close(&request.session);
    return code;
}

/* Runs a write whose reply is an integer, and prints the integer. */
static enum cli_exit ask_number(struct key_request *request, int64_t *out_number)
{
    const enum cli_exit code = run_request(request);
    const struct key_command *verb = request->verb;
    if (code == CLI_OK) {
        *out_number = answer_to(request)->number;
        (void)fprintf(verb->client->out, "%lld\n", (long long)*out_number);
    }
    cluster_session_close(&request->session);
    return code;
}

enum cli_exit key_command_append(const struct key_command *verb,
                                 struct bytes key,
                                 struct bytes value)
{
    int64_t size = 0;
    struct key_request request = {.verb = verb, .is_write = true};
    add_word(&request, "APPEND");
    add_bytes(&request, key);
    add_bytes(&request, value);
    return ask_number(&request, &size);
}

enum cli_exit key_command_delete(const struct key_command *verb,
                                 const char *const *keys,
                                 size_t count)
{
    int64_t deleted = 0;
    struct key_request request = {.verb = verb, .is_write = true};
    add_word(&request, "DEL");
    for (size_t i = 0; i < count; i++) {
        add_word(&request, keys[i]);
    }
    const enum cli_exit code = ask_number(&request, &deleted);
    return code == CLI_OK && deleted == 0 ? CLI_KEY_NOT_FOUND : code;
}

/* ---- all keys ---- */

static enum cli_exit print_keys(const struct key_request *request, json_t *all)
{
    const struct key_command *verb = request->verb;
    const struct resp_connection *connection = request->session.connection;
    for (size_t i = 3; i < connection->item_count; i++) {
        const struct bytes key = connection->items[i].bytes;
        json_t *text = verb->client->output == CLI_JSON ? json_text(verb, key) : NULL;
        if (verb->client->output == CLI_JSON && text == NULL) {
            return CLI_ERROR;
        }
        if (text != NULL) {
            (void)json_array_append_new(all, text);
        } else {
            terminal_write(verb->client->out, key, TERMINAL_ITEM);
            (void)fputc('\n', verb->client->out);
        }
    }
    return CLI_OK;
}

enum cli_exit key_command_scan(const struct key_command *verb, struct bytes prefix)
{
    struct buf pattern = {0};
    char cursor[32] = "0";
    char count[24];
    json_t *all = json_array();
    struct key_request request = {.verb = verb, .session.learns_members = true};
    enum cli_exit code = CLI_OK;
    buf_added(&pattern, glob_quote(prefix, buf_reserve(&pattern, 2 * prefix.size + 1)));
    buf_append_text(&pattern, "*");
    (void)snprintf(count, sizeof count, "%d", SCAN_COUNT);
    do {
        request.count = 0;
        add_word(&request, "SCAN");
        add_word(&request, cursor);
        add_word(&request, "MATCH");
        add_bytes(&request, buf_bytes(&pattern));
        add_word(&request, "COUNT");
        add_word(&request, count);
        code = run_request(&request);
        if (code == CLI_OK) {
            const struct bytes next = request.session.connection->items[1].bytes;
            bytes_to_text(next, cursor, sizeof cursor);
            code = print_keys(&request, all);
        }
    } while (code == CLI_OK && strcmp(cursor, "0") != 0);
    if (code == CLI_OK && verb->client->output == CLI_JSON) {
        cluster_print_json(all, verb->client->out);
    }
    json_decref(all);
    buf_deinit(&pattern);
    cluster_session_close(&request.session);
    return code;
}
