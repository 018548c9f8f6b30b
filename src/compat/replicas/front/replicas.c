#include "compat/replicas/front/replicas.h"

#include "front/http/answer.h"
#include "front/http/json_text.h"

#include <stddef.h>

void replicas_request_deinit(struct replicas_request *request)
{
    buf_deinit(&request->key);
    buf_deinit(&request->value);
}

void replicas_answer_deinit(struct replicas_answer *answer)
{
    buf_deinit(&answer->value);
}

static const struct replicas_dialect *dialect_of(const struct http_session *http)
{
    const char *at = (const char *)http->dialect;
    return (const struct replicas_dialect *)(const void *)(at -
                                                           offsetof(struct replicas_dialect, http));
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void add_text(json_t *json, const char *name, const char *text)
{
    (void)json_object_set_new(json, name, json_string(text));
}

/* Sets "message" to the concatenation of `before`, the key and `after`. */
static void add_message(json_t *json, const char *before, struct bytes key, const char *after)
{
    struct buf text = {0};
    buf_append_text(&text, before);
    buf_append(&text, key);
    buf_append_text(&text, after);
    (void)json_object_set_new(json, "message", json_text_of(buf_bytes(&text)));
    buf_deinit(&text);
}

static void answer_error(struct http_session *http,
                         int status,
                         const char *error,
                         const char *message)
{
    json_t *json = json_object();
    add_text(json, "error", error);
    add_text(json, "message", message);
    http_answer_json(http, status, json);
}

static void answer_no_page(struct http_session *http)
{
    answer_error(http, 404, "Not found", "There is no such page");
}

static void refuse(struct http_session *http, int status, const char *reason)
{
    answer_error(http, status, http_status_text(status), reason);
}

static void answer_not_text(struct http_session *http)
{
    answer_error(http, 409, "Value is not text",
                 "Another interface has stored a set, a hash, or bytes that are not UTF-8");
}

/* Prints the JSON piece by piece, because parsing the value into a tree would round its numbers. */
static void answer_read(struct http_session *http,
                        struct bytes key,
                        const struct replicas_answer *answer)
{
    struct buf body = {0};
    buf_append_text(&body, "{\"status\":\"success\",\"key\":");
    json_text_print(&body, key);
    buf_append_text(&body, ",\"value\":");
    if (json_text_print_stored(&body, buf_bytes(&answer->value))) {
        buf_append_format(&body, ",\"message\":\"Read from replica %u\"}\n", answer->node);
        http_answer(http, 200, buf_bytes(&body));
    } else {
        answer_not_text(http);
    }
    buf_deinit(&body);
}

static void add_nodes(json_t *json,
                      const struct replicas_answer *answer,
                      const struct replicas_dialect *dialect)
{
    json_t *nodes = json_array();
    for (size_t i = 0; i < answer->node_count; i++) {
        if (dialect == NULL) {
            (void)json_array_append_new(nodes, json_integer(answer->nodes[i]));
            continue;
        }
        json_t *node = json_object();
        (void)json_object_set_new(node, "node_id", json_integer(answer->nodes[i]));
        add_text(node, "status", answer->is_alive[i] ? "alive" : "dead");
        (void)json_object_set_new(node, "port", json_integer(dialect->port + answer->nodes[i]));
        (void)json_array_append_new(nodes, node);
    }
    (void)json_object_set_new(json, "nodes", nodes);
}

static void answer_done(struct http_session *http,
                        const struct replicas_request *request,
                        const struct replicas_answer *answer)
{
    const struct bytes key = buf_bytes(&request->key);
    json_t *json = json_pack("{s:s}", "status", "success");
    struct buf text = {0};
    switch (request->verb) {
    case REPLICAS_WRITE: add_message(json, "Key ", key, " written successfully"); break;
    case REPLICAS_UPDATE: add_message(json, "Key ", key, " updated successfully"); break;
    case REPLICAS_DELETE: add_message(json, "Key ", key, " deleted successfully"); break;
    case REPLICAS_READ: break; /* Handled by answer_read. */
    case REPLICAS_FAIL: buf_append_format(&text, "Node %u failed", request->node); break;
    case REPLICAS_RECOVER: buf_append_format(&text, "Node %u recovered", request->node); break;
    case REPLICAS_STRATEGY:
        buf_append_format(&text, "Replication strategy set to %s with factor %u",
                          request->is_full ? "full" : "consistent", answer->factor);
        break;
    case REPLICAS_NODES: add_nodes(json, answer, dialect_of(http)); break;
    case REPLICAS_NODES_FOR_KEY: add_nodes(json, answer, NULL); break;
    }
    if (buf_size(&text) > 0) {
        add_message(json, "", buf_bytes(&text), "");
    }
    buf_deinit(&text);
    http_answer_json(http, 200, json);
}

static void answer_exists(struct http_session *http, struct bytes key)
{
    json_t *json = json_object();
    add_text(json, "error", "Key already exists");
    add_message(json, "The key ", key, " already exists");
    http_answer_json(http, 409, json);
}

void replicas_answer(struct http_session *http,
                     const struct replicas_request *request,
                     const struct replicas_answer *answer)
{
    char text[80];
    struct writer w = writer_of((uint8_t *)text, sizeof text - 1);
    switch (answer->outcome) {
    case REPLICAS_DONE:
        if (request->verb == REPLICAS_READ) {
            answer_read(http, buf_bytes(&request->key), answer);
        } else {
            answer_done(http, request, answer);
        }
        break;
    case REPLICAS_EXISTS: answer_exists(http, buf_bytes(&request->key)); break;
    case REPLICAS_MISSING:
        answer_error(http, 404, "Key not found",
                     request->verb == REPLICAS_READ ? "All replicas failed or key not found"
                                                    : "Key does not exist");
        break;
    case REPLICAS_NO_NODE:
        answer_error(http, 404, "Node not found", "There is no node of that number");
        break;
    case REPLICAS_BAD_FACTOR:
        write_bytes(&w, bytes_of_text("Replication factor must be a number from 1 to "));
        write_u8(&w, (uint8_t)('0' + answer->factor)); /* At most NODES_MAX. */
        text[writer_size(&w)] = '\0';
        answer_error(http, 400, "Invalid input", text);
        break;
    case REPLICAS_NOT_CONSISTENT:
        answer_error(http, 400, "Invalid strategy", "Consistent hashing is not enabled");
        break;
    case REPLICAS_NOT_TEXT: answer_not_text(http); break;
    case REPLICAS_UNAVAILABLE:
        answer_error(http, 503, "Service unavailable", answer->reason);
        break;
    }
}

_Static_assert(NODES_MAX < 10, "a number of nodes is one digit");

/* --- Requests --------------------------------------------------------------------------------- */

static void carry_out(struct http_session *http, const struct replicas_request *request)
{
    const struct replicas_dialect *dialect = dialect_of(http);
    dialect->carry_out(dialect->context, http, request);
}

static bool is_said(struct bytes value)
{
    return value.size > 0 && !bytes_equal(value, bytes_of_text("null"));
}

/* Looks up two members of the JSON body; an empty body has neither. Returns false after answering
 * with an error. */
static bool scan_body(struct http_session *http, struct json_member members[2])
{
    struct json_fault fault;
    if (http->request.body.size == 0 || json_scan(http->request.body, members, 2, &fault)) {
        return true;
    }
    json_t *json = json_object();
    add_text(json, "error", fault.is_limit ? "Too large" : "Invalid input");
    add_message(json, fault.is_limit ? "The body exceeds a limit: " : "The body is not JSON: ",
                bytes_of_text(fault.text), "");
    http_answer_json(http, fault.is_limit ? 413 : 400, json);
    return false;
}

static void answer_too_large(struct http_session *http, const char *what, size_t limit)
{
    struct buf text = {0};
    buf_append_format(&text, "The %s exceeds the limit of %zu bytes", what, limit);
    json_t *json = json_object();
    add_text(json, "error", "Too large");
    add_message(json, "", buf_bytes(&text), "");
    buf_deinit(&text);
    http_answer_json(http, 413, json);
}

/* A JSON number is taken as its text, so the key 5 can be read as /read/5. */
static bool read_key(struct bytes value, struct buf *out)
{
    if (value.data[0] == '-' || (value.data[0] >= '0' && value.data[0] <= '9')) {
        buf_append(out, value);
        return true;
    }
    return json_scan_string(value, out);
}

static void serve_write(struct http_session *http, enum replicas_verb verb)
{
    struct json_member members[] = {{.name = "key"}, {.name = "value"}};
    if (!scan_body(http, members)) {
        return;
    }
    const struct bytes key = members[0].value;
    const struct bytes value = members[1].value;
    struct replicas_request request = {.verb = verb};
    if (!is_said(key) || bytes_equal(key, bytes_of_text("\"\"")) || !is_said(value)) {
        answer_error(http, 400, "Invalid input", "Key and value are required");
    } else if (!read_key(key, &request.key)) {
        answer_error(http, 400, "Invalid input", "The key must be a Unicode string or a number");
    } else if (buf_size(&request.key) > KEY_SIZE_MAX) {
        answer_too_large(http, "key", KEY_SIZE_MAX);
    } else if (!json_scan_fit(value, VALUE_SIZE_DEFAULT, &request.value)) {
        answer_too_large(http, "value", VALUE_SIZE_DEFAULT);
    } else {
        carry_out(http, &request);
        return;
    }
    replicas_request_deinit(&request);
}

static bool is_string(struct bytes value, const char *wanted)
{
    struct buf text = {0};
    const bool is_so =
        json_scan_string(value, &text) && bytes_equal(buf_bytes(&text), bytes_of_text(wanted));
    buf_deinit(&text);
    return is_so;
}

static void serve_strategy(struct http_session *http)
{
    struct json_member members[] = {{.name = "strategy"}, {.name = "replication_factor"}};
    if (!scan_body(http, members)) {
        return;
    }
    const struct bytes strategy = members[0].value;
    const struct bytes factor = members[1].value;
    if (!is_said(strategy)) {
        answer_error(http, 400, "Invalid input", "Replication strategy is required");
        return;
    }
    const bool is_full = is_string(strategy, "full");
    if (!is_full && !is_string(strategy, "consistent")) {
        answer_error(http, 400, "Invalid input", "Replication strategy must be full or consistent");
        return;
    }
    struct replicas_request request = {.verb = REPLICAS_STRATEGY, .is_full = is_full};
    if (is_said(factor)) {
        /* An invalid factor is passed on as UINT32_MAX, which the manager refuses. */
        int64_t number = 0;
        const bool fits = bytes_to_int64(factor, &number) && number >= 1 && number <= NODES_MAX;
        request.factor = fits ? (uint32_t)number : UINT32_MAX;
    }
    carry_out(http, &request);
}

/* Parses a node number of 1 to 9 digits. */
static bool read_node(struct bytes text, uint32_t *out_node)
{
    uint32_t node = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || i == 9) {
            return false;
        }
        node = 10 * node + text.data[i] - '0';
    }
    *out_node = node;
    return text.size > 0;
}

static const struct page {
    const char *path; /* A trailing slash means that a key or a number follows. */
    const char *allow;
    enum http_method method;
    enum replicas_verb verb;
} pages[] = {
    {"/write", "POST", HTTP_METHOD_POST, REPLICAS_WRITE},
    {"/update", "PUT", HTTP_METHOD_PUT, REPLICAS_UPDATE},
    {"/read/", "GET", HTTP_METHOD_GET, REPLICAS_READ},
    {"/delete/", "DELETE", HTTP_METHOD_DELETE, REPLICAS_DELETE},
    {"/fail/", "POST", HTTP_METHOD_POST, REPLICAS_FAIL},
    {"/recover/", "POST", HTTP_METHOD_POST, REPLICAS_RECOVER},
    {"/nodes", "GET", HTTP_METHOD_GET, REPLICAS_NODES},
    {"/set_replication_strategy", "POST", HTTP_METHOD_POST, REPLICAS_STRATEGY},
    {"/nodes_for_key/", "GET", HTTP_METHOD_GET, REPLICAS_NODES_FOR_KEY},
};

static const struct page *find_page(struct bytes path, struct bytes *out_rest)
{
    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++) {
        const struct bytes wanted = bytes_of_text(pages[i].path);
        const bool has_rest = wanted.data[wanted.size - 1] == '/';
        if (bytes_has_prefix(path, wanted) && (path.size > wanted.size) == has_rest) {
            *out_rest = bytes_of(path.data + wanted.size, path.size - wanted.size);
            return &pages[i];
        }
    }
    return NULL;
}

/* Compares the token in constant time. */
static bool is_authorised(const struct http_session *http)
{
    const struct bytes scheme = bytes_of_text("Bearer ");
    const struct bytes token = bytes_of_text(dialect_of(http)->token);
    struct bytes said;
    if (!http_header_find(&http->request, "AUTHORIZATION", &said) ||
        said.size != scheme.size + token.size || memcmp(said.data, scheme.data, scheme.size) != 0) {
        return false;
    }
    uint8_t difference = 0;
    for (size_t i = 0; i < token.size; i++) {
        difference |= said.data[scheme.size + i] ^ token.data[i];
    }
    return difference == 0;
}

/* A web page can know the published token. */
static bool has_login(const struct http_session *http)
{
    return strcmp(dialect_of(http)->token, REPLICAS_TOKEN_DEFAULT) != 0 && is_authorised(http);
}

static void serve(struct http_session *http)
{
    struct bytes rest;
    const struct page *page = find_page(http->request.path, &rest);
    if (!is_authorised(http)) {
        answer_error(http, 403, "Unauthorized", "Invalid API token");
        return;
    }
    if (page == NULL) {
        answer_no_page(http);
        return;
    }
    if (http->request.method != page->method) {
        http_answer_method(http, page->allow);
        return;
    }
    struct replicas_request request = {.verb = page->verb};
    switch (page->verb) {
    case REPLICAS_WRITE:
    case REPLICAS_UPDATE: serve_write(http, page->verb); return;
    case REPLICAS_STRATEGY: serve_strategy(http); return;
    case REPLICAS_FAIL:
    case REPLICAS_RECOVER:
        if (!read_node(rest, &request.node)) {
            answer_no_page(http);
            return;
        }
        break;
    case REPLICAS_READ:
    case REPLICAS_DELETE:
    case REPLICAS_NODES_FOR_KEY: buf_append(&request.key, rest); break;
    case REPLICAS_NODES: break;
    }
    carry_out(http, &request);
}

void replicas_dialect_init(struct replicas_dialect *dialect)
{
    dialect->http = (struct http_dialect){
        .name = "replicas", .serve = serve, .refuse = refuse, .has_login = has_login};
}
