#include "front/http/keys/commands.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/binary_text.h"
#include "base/os/heap_array.h"
#include "db/command_options.h"
#include "front/acl/certificate_login.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/command_filter.h"
#include "front/http/keys/options.h"
#include "front/resp/reply_queue.h"
#include "front/resp/session.h"
#include "front/session/failed_writes.h"
#include "wire/resp_reply.h"

#include <stdio.h>

/* Commands that may be in flight before the first reply shows their size. */
#define FIRST_COMMANDS 16
#define TOO_BIG_TEXT   "TOOBIG the replies exceed 16 MiB; this command did nothing"

struct commands {
    struct http_task task; /* Must be first: the task is cast to struct commands. */
    struct http_session *http;
    struct session *inner; /* Owned. */
    struct front_listener listener;
    size_t count;
    size_t writes_end; /* The commands from this one on only read. */
    size_t answered;
    bool is_full;    /* The replies have passed their limit, and no further command begins. */
    struct buf body; /* Owned. */
};

/* --- JSON to RESP --- */

/* What the commands of one request have in common. */
struct translation {
    struct bytes level; /* The value of ?level=; empty = none. */
    uint16_t database;
    bool allows_server;
    bool observes;      /* ?observe=1. */
    size_t count;       /* Commands so far. */
    size_t writes_end;  /* As in struct commands. */
    struct buf scratch; /* Owned. */
};

/* Decodes a string, an integer, or {"base64": ...}. The result is valid until `scratch` changes. */
static bool decode_argument(const json_t *argument, struct buf *scratch, struct bytes *out_word)
{
    if (json_is_string(argument)) {
        *out_word = json_text_bytes(argument);
        return true;
    }
    if (json_is_integer(argument)) {
        uint8_t *digits = buf_reserve(scratch, 20);
        *out_word = bytes_of(digits, bytes_from_int64(json_integer_value(argument), digits));
        return true;
    }
    const json_t *encoded = json_object_get(argument, "base64");
    if (!json_is_string(encoded) || json_object_size(argument) != 1) {
        return false;
    }
    const struct bytes text = json_text_bytes(encoded);
    uint8_t *decoded = buf_reserve(scratch, text.size + 1);
    size_t size = 0;
    if (!base64_decode(text, decoded, &size)) {
        return false;
    }
    *out_word = bytes_of(decoded, size);
    return true;
}

struct arguments {
    const json_t *line;
    struct buf *scratch;
};

static struct bytes argument_at(const void *list, size_t index)
{
    const struct arguments *arguments = list;
    struct bytes word = {0};
    /* A malformed argument is reported later, by print_command. */
    (void)decode_argument(json_array_get(arguments->line, index + 1), arguments->scratch, &word);
    return word;
}

static bool accepts_level(struct translation *translation,
                          const struct command *command,
                          const json_t *line)
{
    const struct arguments arguments = {.line = line, .scratch = &translation->scratch};
    const struct key_words words = {
        .list = &arguments, .count = json_array_size(line) - 1, .at = argument_at};
    const struct destination destination = command_destination(command, &words);
    return command_line_accepts_options(command, &destination, translation->database);
}

static const char *print_command(struct buf *out,
                                 const json_t *line,
                                 struct translation *translation)
{
    const struct command_verdict verdict = command_filter_check(line, translation->allows_server);
    if (verdict.refusal != NULL) {
        return verdict.refusal;
    }
    translation->count++;
    if (verdict.on_data == NULL || (verdict.on_data->flags & COMMAND_READONLY) == 0) {
        translation->writes_end = translation->count;
    }
    const bool has_level = translation->level.size > 0 && verdict.on_data != NULL &&
                           accepts_level(translation, verdict.on_data, line);
    resp_print_array(out, json_array_size(line) + (has_level ? 3 : 0));
    if (has_level) {
        resp_print_text(out, "Q.WITH");
        resp_print_text(out, "LEVEL");
        resp_print_bulk(out, translation->level);
    }
    for (size_t i = 0; i < json_array_size(line); i++) {
        struct bytes word;
        if (!decode_argument(json_array_get(line, i), &translation->scratch, &word)) {
            return "an argument is a string, an integer, or {\"base64\": \"...\"}";
        }
        resp_print_bulk(out, word);
    }
    return NULL;
}

/* Returns false after answering with an error. */
static bool print_commands(struct http_session *http,
                           const json_t *lines,
                           struct translation *translation,
                           struct buf *out)
{
    (void)http_query_find(http->request.query, "level",
                          &translation->level); /* Q.WITH checks it. */
    struct bytes allow = bytes_of_text("data");
    (void)http_query_find(http->request.query, "allow", &allow);
    translation->allows_server = bytes_equal(allow, bytes_of_text("server"));
    if (!translation->allows_server && !bytes_equal(allow, bytes_of_text("data"))) {
        http_answer_error(http, 400, "bad_field", "allow must be data or server",
                          bytes_of_text("allow"));
        return false;
    }
    if (!json_is_array(lines)) {
        http_answer_error(http, 400, "bad_field", "the body must be a list of commands",
                          bytes_of(NULL, 0));
        return false;
    }
    if (json_array_size(lines) > HTTP_COMMANDS_MAX) {
        http_answer_error(http, 413, "too_big", "at most 1,000 commands are possible",
                          bytes_of(NULL, 0));
        return false;
    }
    for (size_t i = 0; i < json_array_size(lines); i++) {
        const char *refusal = print_command(out, json_array_get(lines, i), translation);
        if (refusal != NULL) {
            char place[32];
            (void)snprintf(place, sizeof place, "[%zu]", i);
            http_answer_error(http, 400, "bad_field", refusal, bytes_of_text(place));
            return false;
        }
    }
    return true;
}

/* --- RESP to JSON --- */

static void print_bytes(struct buf *out, struct bytes bytes)
{
    if (json_text_is_sound(bytes)) {
        json_text_print(out, bytes);
        return;
    }
    buf_append_text(out, "{\"base64\":\"");
    base64_append(out, bytes);
    buf_append_text(out, "\"}");
}

static void print_error(struct buf *out, struct bytes text)
{
    buf_append_text(out, "{\"error\":");
    json_text_print(out, text);
    buf_append_text(out, "}");
}

static void print_item(struct buf *out, const struct resp_reply_item *item)
{
    switch (item->type) {
    case RESP_TYPE_STATUS:
    case RESP_TYPE_BULK: print_bytes(out, item->bytes); return;
    case RESP_TYPE_ERROR: print_error(out, item->bytes); return;
    case RESP_TYPE_INTEGER: buf_append_format(out, "%lld", (long long)item->number); return;
    case RESP_TYPE_ARRAY: buf_append_text(out, item->number > 0 ? "[" : "[]"); return;
    case RESP_TYPE_NIL: buf_append_text(out, "null"); return;
    }
}

/* Finds the size of the first reply, however deeply a script has nested it. Returns Q_OK, Q_EAGAIN
 * if it is incomplete, or another error if it is unreadable. */
static int measure_reply(struct bytes output, size_t *out_size)
{
    int result = Q_OK;
    for (int64_t left = 1; left > 0 && result == Q_OK; left--) {
        struct resp_reply_item item;
        result = resp_reply_item(output, out_size, &item);
        left += result == Q_OK && item.type == RESP_TYPE_ARRAY ? item.number : 0;
    }
    return result;
}

static int64_t *with_room(int64_t *counts, size_t count, size_t *capacity)
{
    ARRAY_RESERVE(counts, count, *capacity, 8);
    return counts;
}

/* `reply` has been validated by measure_reply. */
static void print_reply(struct buf *out, struct bytes reply)
{
    int64_t *left = NULL; /* The items that each open array lacks. */
    size_t capacity = 0;
    size_t depth = 0;
    for (size_t at = 0; at < reply.size;) {
        struct resp_reply_item item;
        const int result = resp_reply_item(reply, &at, &item);
        Q_CHECK(result == Q_OK);
        print_item(out, &item);
        if (item.type == RESP_TYPE_ARRAY && item.number > 0) {
            left = with_room(left, depth, &capacity);
            left[depth++] = item.number;
            continue;
        }
        while (depth > 0 && left[depth - 1] == 1) {
            buf_append_text(out, "]");
            depth--;
        }
        if (depth > 0) {
            left[depth - 1]--;
            buf_append_text(out, ",");
        }
    }
    heap_free(left);
}

/* --- The task --- */

static void begin_result(struct commands *commands)
{
    buf_append_text(&commands->body, commands->answered > 0 ? "," : "");
    commands->answered++;
}

/* Converts the inner session's replies to JSON. Returns Q_EAGAIN when all available ones are taken;
 * any other result means an unreadable reply. */
static int take_replies(struct commands *commands)
{
    struct buf *output = session_output(commands->inner);
    while (commands->answered < commands->count) {
        size_t size = 0;
        const int result = measure_reply(buf_bytes(output), &size);
        if (result != Q_OK) {
            return result;
        }
        begin_result(commands);
        const bool is_over =
            size > 1024 && buf_size(&commands->body) + size > HTTP_COMMANDS_REPLIES_MAX;
        if (is_over && commands->answered > commands->writes_end) {
            print_error(&commands->body, bytes_of_text(TOO_BIG_TEXT));
        } else {
            print_reply(&commands->body, bytes_of(buf_bytes(output).data, size));
            commands->is_full |= is_over;
        }
        if (commands->is_full) {
            reply_queue_close(commands->inner->resp);
        }
        buf_trim(output, size);
    }
    return Q_EAGAIN;
}

static void abandon(struct http_task *task)
{
    struct commands *commands = (struct commands *)task;
    session_free(commands->inner);
    buf_deinit(&commands->body);
    heap_free(commands);
}

static void finish_commands(struct commands *commands)
{
    struct http_session *http = commands->http;
    while (commands->answered < commands->count) {
        const char *error =
            commands->answered < commands->inner->resp->served
                ? "OUTCOMEUNKNOWN the session was closed; the command may have been executed"
            : commands->is_full ? TOO_BIG_TEXT
                                : "TRYAGAIN the session was closed; nothing was done";
        begin_result(commands);
        print_error(&commands->body, bytes_of_text(error));
    }
    buf_append_text(&commands->body, "]}\n");
    failed_writes_pass_on(commands->inner, http->session);
    http_task_ended(http);
    http_answer(http, 200, buf_bytes(&commands->body));
    abandon(&commands->task);
    session_wake(http->session);
}

static void advance(struct http_task *task)
{
    struct commands *commands = (struct commands *)task;
    size_t before = 0;
    int result = Q_EAGAIN;
    do {
        before = commands->answered;
        session_resume(commands->inner);
        result = take_replies(commands);
    } while (result == Q_EAGAIN && commands->answered > before &&
             commands->answered < commands->count);
    task->memory = commands->body.capacity + session_memory(commands->inner);
    if (result != Q_EAGAIN || commands->answered == commands->count ||
        session_wants_close(commands->inner)) {
        finish_commands(commands);
    }
}

static void wake_session(void *context, struct session *inner)
{
    (void)inner;
    const struct commands *commands = context;
    session_wake(commands->http->session);
}

static void start_commands(struct http_session *http,
                           const struct cluster_keyspace *keyspace,
                           struct bytes input,
                           const struct translation *translation)
{
    struct session *outer = http->session;
    struct commands *commands = heap_alloc(sizeof *commands);
    *commands = (struct commands){.task = {.abandon = abandon, .advance = advance},
                                  .http = http,
                                  .listener = {.name = "http",
                                               .moved = MOVED_NEVER,
                                               .ignores_trailing = true,
                                               .observes = translation->observes},
                                  .count = translation->count,
                                  .writes_end = translation->writes_end};
    buf_append_text(&commands->body, "{\"results\":[");
    struct session *inner =
        session_new(outer->front, SESSION_RESP, outer->peer, wake_session, commands);
    commands->inner = inner;
    session_set_listener(inner, &commands->listener);
    inner->meter.is_inner = true;
    failed_writes_pass_on(outer, inner);
    certificate_login_inherit(inner, outer);
    inner->login.user = outer->login.user;
    inner->login.proof = outer->login.proof;
    inner->resp->keyspace = keyspace->id;
    inner->resp->keyspace_number = keyspace->number;
    inner->resp->replies[RUN_READS].size = SESSION_OUTPUT_MAX / FIRST_COMMANDS;
    inner->resp->replies[RUN_WRITES].size = SESSION_OUTPUT_MAX / FIRST_COMMANDS;
    http_await(http, &commands->task);
    if (input.size > 0) {
        memcpy(session_input_reserve(inner, input.size), input.data, input.size);
        session_input_added(inner, input.size);
    }
    advance(&commands->task);
}

void http_commands_post(struct http_session *http, const struct http_words *words)
{
    const struct cluster_keyspace *keyspace = http_options_keyspace(http, words->at[0]);
    if (keyspace == NULL) {
        return;
    }
    if (!http_options_type_is(&http->request, "APPLICATION/JSON")) {
        http_answer_error(http, 415, "bad_type", "send Content-Type: application/json",
                          bytes_of(NULL, 0));
        return;
    }
    int64_t observes = 0;
    if (!http_query_number(http, "observe", 0, 1, &observes)) {
        http_answer_error(http, 400, "bad_field", "observe must be 0 or 1",
                          bytes_of_text("observe"));
        return;
    }
    struct json_fault fault;
    json_t *lines =
        json_text_parse(http->request.body, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &fault);
    if (lines == NULL) {
        http_answer_error(http, fault.is_limit ? 413 : 400,
                          fault.is_limit ? "too_big" : "bad_field",
                          "the body must be a JSON list of commands", bytes_of_text(fault.text));
        return;
    }
    struct buf input = {0};
    struct translation translation = {.database = keyspace->number, .observes = observes == 1};
    const bool is_printed = print_commands(http, lines, &translation, &input);
    buf_deinit(&translation.scratch);
    if (is_printed) {
        start_commands(http, keyspace, buf_bytes(&input), &translation);
    }
    buf_deinit(&input);
    json_decref(lines);
}
