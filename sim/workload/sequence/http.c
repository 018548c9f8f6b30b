/* Sends a sequencer's pipeline as pipelined HTTP requests: batches of operations or of commands,
 * atomic batches, and listings of a snapshot. */
#include "front/http/json_text.h"
#include "sim/workload/sequence/private.h"
#include "sim/world/world.h"

/* ---- requests ---- */

/* Returns NULL if a batch of operations cannot do the step. */
static const char *operation_of(const struct sequence_step *step)
{
    if (step->key % SEQUENCE_NAMES >= SEQUENCE_STRINGS || step->other != step->key) {
        return NULL;
    }
    return step->verb == STEP_READ     ? "get"
           : step->verb == STEP_SET    ? "put"
           : step->verb == STEP_APPEND ? "append"
           : step->verb == STEP_DELETE ? "delete"
                                       : NULL;
}

static bool is_alone(const struct sequence_call *call)
{
    return call->form == CALL_MULTI || call->form == CALL_SNAPSHOT;
}

static void append_operations(struct buf *body, const struct sequence_command *command)
{
    for (uint32_t i = 0; i < command->step_count; i++) {
        const struct sequence_step *step = &command->steps[i];
        buf_append_format(body, "%s{\"op\":\"%s\",\"key\":\"", i > 0 ? "," : "",
                          operation_of(step));
        sequencer_append_key(body, step->key, 0);
        if (step->token != 0) {
            buf_append_format(body, "\",\"value\":\"" SEQUENCE_TOKEN_FORMAT, step->token);
        }
        buf_append_text(body, "\"}");
    }
}

static void append_command(struct buf *body, const struct sequence_call *call, uint32_t width)
{
    struct buf words = {0};
    sequencer_append_call(&words, call, width);
    buf_append_text(body, "[\"");
    const struct bytes text = buf_bytes(&words);
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t *at = text.data + i;
        if (*at == ' ' || *at == '\t') {
            buf_append_text(body, *at == ' ' ? "\",\"" : " ");
        } else {
            buf_append(body, bytes_of(at, 1));
        }
    }
    buf_append_text(body, "\"]");
    buf_deinit(&words);
}

static void append_batch(struct buf *body,
                         const struct sequence_call *calls,
                         uint32_t count,
                         uint32_t width)
{
    const bool is_atomic = calls->form == CALL_MULTI;
    buf_append_text(body, is_atomic ? "{\"atomic\":true,\"operations\":[" : "[");
    for (uint32_t i = 0; i < count; i++) {
        buf_append_text(body, i > 0 ? "," : "");
        if (calls->is_operation) {
            append_operations(body, &calls[i].command);
        } else {
            append_command(body, &calls[i], width);
        }
    }
    buf_append_text(body, is_atomic ? "]}" : "]");
}

static void send_request(struct sequencer *client,
                         const struct sequence_call *calls,
                         uint32_t count)
{
    const char *keyspace = call_database(calls) == 0 ? "default" : SEQUENCER_KEYSPACE;
    struct buf request = {0};
    struct buf body = {0};
    if (calls->form == CALL_SNAPSHOT) {
        buf_append_format(&request, "GET /v1/%s?snapshot=1&values=1&prefix=" SEQUENCER_PREFIX,
                          keyspace);
    } else {
        buf_append_format(&request, "POST /v1/%s%s%s",
                          calls->is_operation ? "" : "cluster/keyspaces/", keyspace,
                          calls->is_operation ? "" : "/commands?allow=server");
        append_batch(&body, calls, count, client->shared->history.width);
    }
    world_trace(client->shared->world, "sequencer %u -> node %u: %.*s %.*s", client->actor->number,
                client->actor->connection.host, (int)buf_size(&request),
                (const char *)buf_bytes(&request).data, (int)buf_size(&body),
                buf_size(&body) > 0 ? (const char *)buf_bytes(&body).data : "");
    buf_append_format(&request, " HTTP/1.1\r\nHost: localhost\r\n%s\r\nContent-Length: %zu\r\n\r\n",
                      calls->form == CALL_SNAPSHOT ? "Accept: application/x-ndjson"
                                                   : "Content-Type: application/json",
                      buf_size(&body));
    buf_append(&request, buf_bytes(&body));
    actor_send_bytes(client->actor, buf_bytes(&request));
    buf_deinit(&request);
    buf_deinit(&body);
}

void sequencer_send_http(struct sequencer *client)
{
    for (uint32_t from = 0, to = 0; from < client->call_count; from = to) {
        struct sequence_call *first = &client->calls[from];
        bool are_operations = true;
        do {
            const struct sequence_call *call = &client->calls[to++];
            are_operations &=
                call->form == CALL_MULTI ||
                (call->form == CALL_PLAIN && operation_of(call->command.steps) != NULL);
        } while (to < client->call_count && !is_alone(first) && !is_alone(&client->calls[to]) &&
                 call_database(&client->calls[to]) == call_database(first));
        for (uint32_t i = from; i < to; i++) {
            client->calls[i].is_operation = are_operations;
            client->calls[i].reply_at = client->actor->reply_count;
        }
        send_request(client, first, to - from);
    }
}

/* ---- responses ---- */

static void append_item(struct buf *out, struct bytes item)
{
    buf_append_text(out, buf_size(out) > 0 ? "," : "");
    buf_append(out, item);
}

static void append_scalar(struct buf *out, const json_t *value)
{
    uint8_t digits[20];
    append_item(out, json_is_string(value) ? json_text_bytes(value)
                     : json_is_integer(value)
                         ? bytes_of(digits, bytes_from_int64(json_integer_value(value), digits))
                     : json_is_null(value) ? bytes_of_text("(nil)")
                                           : bytes_of_text("(unexpected)"));
}

/* Flattens a command's result as resp_read does. No command here nests deeper. */
static void append_flat(struct buf *out, const json_t *value)
{
    if (!json_is_array(value)) {
        append_scalar(out, value);
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        const json_t *element = json_array_get(value, i);
        if (!json_is_array(element)) {
            append_scalar(out, element);
        }
        for (size_t k = 0; k < json_array_size(element); k++) {
            append_scalar(out, json_array_get(element, k));
        }
    }
}

/* Returns false if the operation has failed. */
static bool append_operation_result(struct buf *out, enum step_verb verb, const json_t *result)
{
    const json_int_t status = json_integer_value(json_object_get(result, "status"));
    const bool is_absent =
        bytes_equal(json_text_bytes(json_object_get(result, "error")), bytes_of_text("no_key"));
    if (status != 200 && !is_absent) {
        return false;
    }
    if (verb == STEP_DELETE || verb == STEP_SET) {
        append_item(out, bytes_of_text(verb == STEP_SET ? "OK" : is_absent ? "0" : "1"));
    } else if (is_absent) {
        append_item(out, bytes_of_text("(nil)"));
    } else {
        append_scalar(out, json_object_get(result, verb == STEP_READ ? "value" : "size"));
    }
    return true;
}

static void end_with(struct sequencer *client, enum resp_kind kind, struct bytes text)
{
    sequencer_end_call(client, &(struct resp_reply){.kind = kind, .text = text});
}

/* The Redis error for a failed request or operation. A 503 promises that nothing was done. */
static struct bytes error_of(json_int_t status, const json_t *failure)
{
    const struct bytes detail = json_text_bytes(json_object_get(failure, "detail"));
    return status == 503     ? bytes_of_text("TRYAGAIN status 503")
           : detail.size > 0 ? detail
                             : bytes_of_text("an HTTP error without a detail");
}

/* Ends the oldest open call, whose results begin at `*at`, and moves `*at` past them. */
static void take_results(struct sequencer *client, const json_t *results, size_t *at)
{
    const struct sequence_call *call = &client->calls[client->ended_count];
    struct bytes error = {0};
    struct buf text = {0};
    for (uint32_t i = 0; i < (call->is_operation ? call->command.step_count : 1); i++) {
        const json_t *result = json_array_get(results, (*at)++);
        if (!call->is_operation) {
            error = json_text_bytes(json_object_get(result, "error"));
            append_flat(&text, result);
        } else if (!append_operation_result(&text, call->command.steps[i].verb, result)) {
            error = error_of(json_integer_value(json_object_get(result, "status")), result);
        }
    }
    end_with(client, error.size > 0 ? RESP_ERROR : RESP_ARRAY,
             error.size > 0 ? error : buf_bytes(&text));
    buf_deinit(&text);
}

/* The last line has the cursor, or an error. */
static void take_listing(struct sequencer *client, struct bytes lines)
{
    json_t *values[SEQUENCE_STRINGS] = {0};
    struct buf names = {0};
    bool has_failed = false;
    for (size_t from = 0; from < lines.size;) {
        const uint8_t *end = memchr(lines.data + from, '\n', lines.size - from);
        const size_t size = end != NULL ? (size_t)(end - lines.data) - from : lines.size - from;
        json_t *line = json_text_load(bytes_of(lines.data + from, size), 0);
        const struct bytes key = json_text_bytes(json_object_get(line, "key"));
        has_failed |= json_object_get(line, "error") != NULL;
        if (key.size > 0) {
            const size_t name = (size_t)(key.data[key.size - 1] - '0');
            append_item(&names, key);
            if (bytes_starts_with(key, SEQUENCER_PREFIX "s") && name < SEQUENCE_STRINGS) {
                json_decref(values[name]);
                values[name] = json_incref(json_object_get(line, "value"));
            }
        }
        json_decref(line);
        from += size + 1;
    }
    struct buf text = {0};
    sequencer_append_key_counts(&text, buf_bytes(&names));
    for (size_t i = 0; i < SEQUENCE_STRINGS; i++) {
        append_scalar(&text, values[i] != NULL ? values[i] : json_null());
        json_decref(values[i]);
    }
    end_with(client, has_failed ? RESP_ERROR : RESP_ARRAY,
             has_failed ? bytes_of_text("TRYAGAIN the listing was cut off") : buf_bytes(&text));
    buf_deinit(&names);
    buf_deinit(&text);
}

void sequencer_take_http(struct sequencer *client, uint32_t at, const struct resp_reply *response)
{
    if (response->integer == 200 && client->calls[client->ended_count].form == CALL_SNAPSHOT) {
        take_listing(client, response->text);
        return;
    }
    json_t *body = json_text_load(response->text, 0);
    size_t result_at = 0;
    while (client->ended_count < client->call_count &&
           client->calls[client->ended_count].reply_at == at) {
        if (response->integer == 200) {
            take_results(client, json_object_get(body, "results"), &result_at);
        } else {
            end_with(client, RESP_ERROR, error_of(response->integer, body));
        }
    }
    json_decref(body);
}
