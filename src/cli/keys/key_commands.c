#include "cli/keys/key_commands.h"

#include "base/err.h"
#include "cli/text/terminal.h"

#include <string.h>

static enum cli_exit print_value(const struct key_command *verb,
                                 struct bytes key,
                                 struct bytes value)
{
    if (verb->client->output == CLI_JSON) {
        json_t *text = key_command_json(verb, value);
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

/* Says how to read a key that GET has refused for its type. Returns false if the type is unknown.
 */
static bool explain_type(struct key_request *request, struct bytes key)
{
    static const char *const READS[][2] = {{"hash", "HGETALL KEY"},
                                           {"list", "LRANGE KEY 0 -1"},
                                           {"set", "SMEMBERS KEY"},
                                           {"zset", "ZRANGE KEY 0 -1 WITHSCORES"},
                                           {"stream", "XRANGE KEY - +"}};
    request->words[0] = bytes_of_text("TYPE");
    const bool is_answered = key_request_try(request) == Q_OK;
    for (size_t i = 0; is_answered && i < sizeof READS / sizeof READS[0]; i++) {
        if (bytes_equal(key_request_answer(request)->bytes, bytes_of_text(READS[i][0]))) {
            key_command_error(request->verb,
                              "WRONGTYPE '%.*s' is a %s, not a string: read it with `%s` in "
                              "`quorate shell`",
                              (int)key.size, (const char *)key.data, READS[i][0], READS[i][1]);
            return true;
        }
    }
    return false;
}

enum cli_exit key_command_get(const struct key_command *verb, struct bytes key)
{
    struct key_request request = {.verb = verb};
    key_request_begin(&request, false, "GET", NULL);
    key_request_add(&request, key);
    enum cli_exit code = CLI_ERROR;
    if (key_request_try(&request) != Q_OK) {
        char error[SESSION_ERROR_SIZE];
        memcpy(error, request.session.error, sizeof error);
        if (!bytes_starts_with(bytes_of_text(error), "WRONGTYPE") || !explain_type(&request, key)) {
            key_command_error(verb, "%s", error);
        }
    } else if (key_request_answer(&request)->type == RESP_TYPE_NIL) {
        key_command_error(verb, "there is no key '%.*s'", (int)key.size, (const char *)key.data);
        code = CLI_KEY_NOT_FOUND;
    } else {
        code = print_value(verb, key, key_request_answer(&request)->bytes);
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
    struct key_request request = {.verb = verb};
    key_request_begin(&request, true, "SET", NULL);
    key_request_add(&request, key);
    key_request_add(&request, value);
    if (terms->only_new) {
        key_request_add(&request, bytes_of_text("NX"));
    }
    if (terms->only_there) { /* The node refuses NX together with XX. */
        key_request_add(&request, bytes_of_text("XX"));
    }
    if (terms->expected != NULL) {
        key_request_add(&request, bytes_of_text("IFEQ"));
        key_request_add(&request, bytes_of_text(terms->expected));
    }
    if (terms->expires_ms > 0) {
        (void)snprintf(expires_ms, sizeof expires_ms, "%llu",
                       (unsigned long long)terms->expires_ms);
        key_request_add(&request, bytes_of_text("PX"));
        key_request_add(&request, bytes_of_text(expires_ms));
    }
    enum cli_exit code = key_request_run(&request);
    if (code == CLI_OK && key_request_answer(&request)->type == RESP_TYPE_NIL) {
        key_command_error(verb, "nothing was written: the condition does not hold");
        code = CLI_CONDITION_FAILED;
    }
    cluster_session_close(&request.session);
    return code;
}

/* Runs a write whose reply is an integer, and prints the integer. */
static enum cli_exit ask_number(struct key_request *request, int64_t *out_number)
{
    const enum cli_exit code = key_request_run(request);
    const struct key_command *verb = request->verb;
    if (code == CLI_OK) {
        *out_number = key_request_answer(request)->number;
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
    struct key_request request = {.verb = verb};
    key_request_begin(&request, true, "APPEND", NULL);
    key_request_add(&request, key);
    key_request_add(&request, value);
    return ask_number(&request, &size);
}

enum cli_exit key_command_delete(const struct key_command *verb,
                                 const char *const *keys,
                                 size_t count)
{
    int64_t deleted = 0;
    struct key_request request = {.verb = verb};
    key_request_begin(&request, true, "DEL", NULL);
    for (size_t i = 0; i < count; i++) {
        key_request_add(&request, bytes_of_text(keys[i]));
    }
    const enum cli_exit code = ask_number(&request, &deleted);
    return code == CLI_OK && deleted == 0 ? CLI_KEY_NOT_FOUND : code;
}
