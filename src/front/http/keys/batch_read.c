/* Parses the JSON body of an HTTP batch into operations. */
#include "base/os/binary_text.h"
#include "base/os/heap.h"
#include "base/text/text.h"
#include "db/text/version_text.h"
#include "front/acl/http_access.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/batch.h"
#include "front/http/keys/fields.h"
#include "front/http/keys/options.h"

#include <stdio.h>

/* State while the members of one operation are parsed. */
struct reading {
    struct batch *batch;
    struct batch_operation operation;
    bool has_key;
    bool has_number;
    bool has_ttl;
};

/* Copies bytes into the batch's memory. That has the size of the body, which suffices because
 * decoding never makes a text larger. */
static struct bytes keep(struct batch *batch, const uint8_t *data, size_t size)
{
    uint8_t *place = batch->memory + batch->memory_used;
    if (size > 0) {
        memmove(place, data, size);
    }
    batch->memory_used += size;
    return bytes_of(place, size);
}

static bool take_op(const json_t *value, void *out)
{
    static const struct {
        const char *name;
        enum command_id command;
    } names[] = {{"get", CMD_GET},
                 {"put", CMD_SET},
                 {"delete", CMD_DEL},
                 {"append", CMD_APPEND},
                 {"increment", CMD_INCRBY}};
    struct reading *reading = out;
    for (size_t i = 0; json_is_string(value) && i < sizeof names / sizeof names[0]; i++) {
        if (bytes_equal(json_text_bytes(value), bytes_of_text(names[i].name))) {
            reading->operation.command = &command_rows[names[i].command];
            return true;
        }
    }
    return false;
}

static bool take_key(const json_t *value, void *out)
{
    struct reading *reading = out;
    struct batch *batch = reading->batch;
    size_t size = 0;
    if (!json_is_string(value) ||
        !http_path_decode(json_text_bytes(value), batch->memory + batch->memory_used, &size) ||
        size > KEY_SIZE_MAX) {
        return false;
    }
    reading->operation.key = keep(batch, batch->memory + batch->memory_used, size);
    reading->has_key = true;
    return true;
}

static bool take_value(const json_t *value, void *out)
{
    struct reading *reading = out;
    if (!json_is_string(value) || reading->operation.has_value) {
        return false;
    }
    const struct bytes text = json_text_bytes(value);
    reading->operation.value = keep(reading->batch, text.data, text.size);
    reading->operation.has_value = true;
    return true;
}

static bool take_base64(const json_t *value, void *out)
{
    struct reading *reading = out;
    struct batch *batch = reading->batch;
    size_t size = 0;
    if (!json_is_string(value) || reading->operation.has_value ||
        !base64_decode(json_text_bytes(value), batch->memory + batch->memory_used, &size)) {
        return false;
    }
    reading->operation.value = keep(batch, batch->memory + batch->memory_used, size);
    reading->operation.has_value = true;
    return true;
}

static bool take_number(const json_t *value, void *out)
{
    struct reading *reading = out;
    reading->has_number = true;
    return http_fields_integer(value, &reading->operation.number) && !reading->has_ttl;
}

static bool take_ttl(const json_t *value, void *out)
{
    struct reading *reading = out;
    int64_t *ttl = &reading->operation.number;
    if (json_is_null(value)) {
        return true;
    }
    reading->operation.flags |= REQUEST_EXPIRES;
    reading->has_ttl = true;
    return http_fields_integer(value, ttl) && !reading->has_number && *ttl > 0 &&
           *ttl <= TTL_MS_MAX;
}

static bool take_match(const json_t *value, void *out)
{
    struct batch_operation *operation = &((struct reading *)out)->operation;
    const bool is_first = (operation->flags & REQUEST_IF_VERSION) == 0;
    operation->flags |= REQUEST_IF_VERSION;
    operation->condition = VERSION_ANY;
    return is_first && json_is_string(value) &&
           (bytes_equal(json_text_bytes(value), bytes_of_text("*")) ||
            version_parse(json_text_bytes(value), &operation->condition));
}

static bool take_none_match(const json_t *value, void *out)
{
    struct batch_operation *operation = &((struct reading *)out)->operation;
    const bool is_first = (operation->flags & REQUEST_IF_VERSION) == 0;
    operation->flags |= REQUEST_IF_VERSION;
    operation->condition = VERSION_NONE;
    return is_first && json_is_string(value) &&
           bytes_equal(json_text_bytes(value), bytes_of_text("*"));
}

static const struct http_field members[] = {
    {"op", "get, put, delete, append or increment", take_op},
    {"key", "a text of at most 16 KiB as it stands in a path, like \"a%20b\"; write % as %25",
     take_key},
    {"value", "a text, without value_base64", take_value},
    {"value_base64", "base64, without value", take_base64},
    {"by", "an integer, for increment", take_number},
    {"ttl", "a positive number of whole ms or null, for put", take_ttl},
    {"if_match", "a version or \"*\", without if_none_match", take_match},
    {"if_none_match", "\"*\", without if_match", take_none_match},
};

/* Checks the combination of an operation's members. Returns what is wrong, or NULL. */
static const char *why_not(const struct reading *reading, const struct cluster_keyspace *keyspace)
{
    const struct batch_operation *operation = &reading->operation;
    if (operation->command == NULL || !reading->has_key) {
        return "an operation has op and key";
    }
    const enum op op = operation->command->op;
    const bool wants_value = op == OP_SET || op == OP_APPEND;
    if (wants_value != operation->has_value) {
        return wants_value ? "it needs a value" : "it takes no value";
    }
    if ((reading->has_number && op != OP_INCRBY) || (reading->has_ttl && op != OP_SET)) {
        return "by is for increment, and ttl for put";
    }
    if ((operation->flags & REQUEST_IF_VERSION) != 0 &&
        keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        return "a condition needs a raft keyspace";
    }
    return NULL;
}

static bool refuse(struct http_session *http, size_t place, const char *why, const char *field)
{
    char message[400];
    char detail[100];
    (void)snprintf(message, sizeof message, "%s; nothing was done", why);
    (void)snprintf(detail, sizeof detail, "operations[%zu]%s%s", place, field[0] != '\0' ? "." : "",
                   field);
    http_answer_error(http, 400, "bad_field", message, bytes_of_text(detail));
    return false;
}

/* Returns false after answering with an error. */
static bool read_operation(struct http_session *http,
                           const struct cluster_keyspace *keyspace,
                           json_t *json,
                           struct batch *batch)
{
    struct reading reading = {.batch = batch, .operation = {.number = 0}};
    struct http_fields_error error = {0};
    if (!json_is_object(json)) {
        return refuse(http, batch->count, "an operation is a JSON object", "");
    }
    if (!http_fields_take(json, members, sizeof members / sizeof members[0], &reading, &error)) {
        return refuse(http, batch->count, error.message, error.field);
    }
    const char *why = why_not(&reading, keyspace);
    if (why != NULL) {
        return refuse(http, batch->count, why, "");
    }
    struct batch_operation *operation = &reading.operation;
    const enum op op = operation->command->op;
    if (op == OP_INCRBY && !reading.has_number) {
        operation->number = 1;
    }
    if (!http_access_has_key(http, op, operation->key) ||
        !http_options_value_fits(http, keyspace, operation->value.size)) {
        return false;
    }
    if (keyspace->engine == CLUSTER_ENGINE_RAFT) {
        operation->flags |= REQUEST_SAY_VERSION;
    }
    batch->reads = batch->reads || !op_writes(op);
    batch->writes = batch->writes || op_writes(op);
    batch->operations[batch->count++] = *operation;
    return true;
}

/* Returns false after answering with an error. */
static bool count_fits(struct http_session *http, size_t count)
{
    if (count > BATCH_OPERATIONS_MAX) {
        http_answer_error(http, 413, "too_big", "a batch may have at most 1000 operations",
                          bytes_of(NULL, 0));
    }
    return count <= BATCH_OPERATIONS_MAX;
}

static void refuse_body(struct http_session *http, const struct json_fault *fault)
{
    char message[sizeof fault->text + 64];
    char place[JSON_TEXT_PLACE_SIZE];
    /* Fills `place`. */
    (void)json_text_place(text_skip_mark(http->request.body), fault->at, place);
    (void)snprintf(message, sizeof message, "%s: %s",
                   fault->is_limit ? "the body exceeds a limit" : "the body must be JSON",
                   fault->text);
    http_answer_error(http, fault->is_limit ? 413 : 400, fault->is_limit ? "too_big" : "bad_field",
                      message, bytes_of_text(fault->is_limit ? "" : place));
}

/* Returns the body's JSON, which the caller owns, or NULL after answering with an error. Operations
 * are counted before a tree is built. */
static json_t *parse_body(struct http_session *http)
{
    const struct bytes body = text_skip_mark(http->request.body);
    struct json_member list = {.name = "operations"};
    struct json_fault fault;
    if (!json_scan(body, &list, 1, &fault)) {
        refuse_body(http, &fault);
        return NULL;
    }
    if (list.value.size == 0) {
        list.value = body;
        while (list.value.data[0] <= ' ') { /* White space; a value follows. */
            list.value = bytes_of(list.value.data + 1, list.value.size - 1);
        }
    }
    if (!count_fits(http, json_scan_array_size(list.value))) {
        return NULL;
    }
    json_t *json = json_text_parse(body, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &fault);
    if (json == NULL) {
        refuse_body(http, &fault);
    }
    return json;
}

/* Returns the list of operations, or NULL after answering with an error. */
static json_t *find_list(struct http_session *http, json_t *json, struct batch *batch)
{
    json_t *list = json;
    if (json_is_object(json)) {
        const json_t *atomic = json_object_get(json, "atomic");
        list = json_object_get(json, "operations");
        const size_t known = (atomic != NULL ? 1U : 0U) + (list != NULL ? 1U : 0U);
        batch->is_atomic = json_is_true(atomic);
        if ((atomic != NULL && !json_is_boolean(atomic)) || json_object_size(json) != known) {
            list = NULL;
        }
    }
    if (!json_is_array(list) || json_array_size(list) == 0) {
        http_answer_error(http, 400, "bad_field",
                          "the body must be JSON: a list of operations, or {\"operations\": [...], "
                          "\"atomic\": true}",
                          bytes_of(NULL, 0));
        return NULL;
    }
    return count_fits(http, json_array_size(list)) ? list : NULL;
}

bool batch_read(struct http_session *http,
                const struct cluster_keyspace *keyspace,
                struct batch *out_batch)
{
    const struct bytes body = http->request.body;
    json_t *json = parse_body(http);
    struct batch batch = {0};
    json_t *list = json != NULL ? find_list(http, json, &batch) : NULL;
    bool is_fine = list != NULL;
    if (is_fine) {
        batch.memory = heap_alloc_raw(body.size);
        batch.operations = heap_alloc(json_array_size(list) * sizeof *batch.operations);
        batch.size = body.size + json_array_size(list) * sizeof *batch.operations;
    }
    for (size_t i = 0; is_fine && i < json_array_size(list); i++) {
        is_fine = read_operation(http, keyspace, json_array_get(list, i), &batch);
    }
    json_decref(json);
    if (is_fine) {
        *out_batch = batch;
    } else {
        batch_deinit(&batch);
    }
    return is_fine;
}

void batch_deinit(struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        buf_deinit(&batch->operations[i].result);
    }
    heap_free(batch->operations);
    heap_free(batch->memory);
    *batch = (struct batch){0};
}
