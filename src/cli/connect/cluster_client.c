#include "cli/connect/cluster_client.h"

#include "base/err.h"
#include "base/min_max.h"
#include "cli/connect/credentials.h"
#include "cli/connect/deadline.h"
#include "cli/connect/http_client.h"
#include "cli/connect/member_addresses.h"
#include "cli/connect/retry.h"
#include "core/cluster/map.h"

#include <stdarg.h>

#define CLUSTER_PATH "/v1/cluster"
/* A new map version reaches all nodes within a message or two, so a short wait is enough. */
#define VERSION_WAIT_MS 1000
#define VERSION_POLL_MS 20

void cluster_error(const struct cluster_client *client, const char *format, ...)
{
    (void)fflush(NULL); /* Keep the order with earlier output, even in a pipe. */
    (void)fprintf(client->errors, "quorate %s: ", client->command);
    va_list arguments;
    va_start(arguments, format);
    (void)vfprintf(client->errors, format, arguments);
    va_end(arguments);
    (void)fputc('\n', client->errors);
}

const char *cluster_field(const json_t *object, const char *name, char scratch[24])
{
    const json_t *value = json_object_get(object, name);
    if (json_is_string(value)) {
        return json_string_value(value);
    }
    if (json_is_boolean(value)) {
        return json_is_true(value) ? "yes" : "no";
    }
    if (json_is_integer(value)) {
        (void)snprintf(scratch, 24, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
        return scratch;
    }
    return "-";
}

const char *cluster_string(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

const char *cluster_text(const json_t *object, const char *name)
{
    const char *text = cluster_string(object, name);
    return text != NULL ? text : "-";
}

bool cluster_field_is(const json_t *object, const char *name, const char *text)
{
    const char *value = cluster_string(object, name);
    return value != NULL && strcmp(value, text) == 0;
}

const char *cluster_node_address(const json_t *node)
{
    const json_t *addresses = json_object_get(node, "addresses");
    const json_t *candidates[] = {
        json_object_get(node, "address"),   json_object_get(addresses, "peer"),
        json_object_get(addresses, "resp"), json_object_get(addresses, "http"),
        json_array_get(addresses, 0),       addresses};
    for (size_t i = 0; i < sizeof candidates / sizeof candidates[0]; i++) {
        if (json_is_string(candidates[i])) {
            return json_string_value(candidates[i]);
        }
    }
    return "-";
}

int cluster_address_width(const json_t *nodes, size_t least)
{
    uint64_t width = least;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        width = max_u64(width, strlen(cluster_node_address(json_array_get(nodes, i))));
    }
    return (int)width;
}

int64_t cluster_number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

bool cluster_truth(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}

const json_t *cluster_node(const json_t *cluster, int64_t number)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (cluster_number(node, "number") == number) {
            return node;
        }
    }
    return NULL;
}

int64_t cluster_process_of(const json_t *node)
{
    const int64_t first = cluster_number(node, "first_cell");
    return first != 0 ? first : cluster_number(node, "number");
}

bool cluster_list_has(const json_t *list, int64_t number)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_integer_value(json_array_get(list, i)) == number) {
            return true;
        }
    }
    return false;
}

bool cluster_succeeds(const json_t *status, const char *former_id)
{
    const json_t *ids = json_object_get(status, "former_clusters");
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        if (id != NULL && strcmp(id, former_id) == 0) {
            return true;
        }
    }
    return false;
}

const json_t *cluster_find(const json_t *list, const char *name, const json_t *value)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_equal(json_object_get(json_array_get(list, i), name), value)) {
            return json_array_get(list, i);
        }
    }
    return NULL;
}

const json_t *cluster_find_text(const json_t *list, const char *name, const char *text)
{
    json_t *value = json_string(text);
    const json_t *found = cluster_find(list, name, value);
    json_decref(value);
    return found;
}

const json_t *cluster_find_number(const json_t *list, const char *name, int64_t number)
{
    json_t *value = json_integer(number);
    const json_t *found = cluster_find(list, name, value);
    json_decref(value);
    return found;
}

/* Escapes DEL and the C1 controls, which jansson leaves as they are and terminals act on. jansson
 * never splits a character between two calls. */
static int write_json(const char *text, size_t size, void *out)
{
    const uint8_t *bytes = (const uint8_t *)text;
    for (size_t i = 0; i < size; i++) {
        const bool is_c1 = bytes[i] == 0xc2 && i + 1 < size && bytes[i + 1] < 0xa0;
        i += is_c1 ? 1 : 0;
        if (is_c1 || bytes[i] == 0x7f) {
            (void)fprintf(out, "\\u%04x", bytes[i]);
        } else {
            (void)fputc(bytes[i], out);
        }
    }
    return 0;
}

void cluster_print_json(const json_t *json, FILE *out)
{
    (void)json_dump_callback(json, write_json, out, JSON_INDENT(2));
    (void)fputc('\n', out);
}

void cluster_print_json_new(json_t *json, FILE *out)
{
    cluster_print_json(json, out);
    json_decref(json);
}

/* Parses and frees the answer's body. Returns NULL if it is not a JSON object. */
static json_t *take_object(struct http_answer *answer)
{
    json_error_t reason;
    const struct bytes body = buf_bytes(&answer->body);
    json_t *json = json_loadb((const char *)body.data, body.size, JSON_ALLOW_NUL, &reason);
    buf_deinit(&answer->body);
    if (!json_is_object(json)) {
        json_decref(json);
        return NULL;
    }
    return json;
}

/* Prints the error that a node's answer contains, or else its HTTP status. */
static void complain_of_answer(const struct cluster_client *client, int status, const json_t *json)
{
    const char *message = cluster_string(json, "message");
    const char *detail = cluster_string(json, "detail");
    if (message == NULL) {
        cluster_error(client, "%s answered %d%s", client->http, status,
                      status == 404 ? "; is it the port of a --profile instead of that of --http?"
                                    : "");
        return;
    }
    const bool has_detail = detail != NULL && detail[0] != '\0';
    cluster_error(client, "%s%s%s%s%s", message, has_detail ? " (" : "", has_detail ? detail : "",
                  has_detail ? ")" : "", credentials_hint(status));
}

/* Returns the locator for failover, or NULL if the client is bound to one node. */
static struct locator *followed_locator(const struct cluster_client *client)
{
    const bool follows = client->locator != NULL && client->http == client->locator->address;
    return follows ? client->locator : NULL;
}

struct cluster_client cluster_client_at(const struct cluster_client *client, const char *address)
{
    struct cluster_client bound = *client;
    bound.http = address;
    return bound;
}

/* Checks the cluster id in the answers of /status and /v1/cluster. The locator learns it from the
 * first of them, and later requests carry it in the header Quorate-Cluster. */
static bool is_of_other_cluster(
    struct locator *locator, const char *path, const json_t *page, char *error, size_t error_size)
{
    char id[CLUSTER_ID_TEXT_SIZE] = NO_CLUSTER;
    const char *named = cluster_string(page, "cluster");
    if (strcmp(path, "/status") == 0) {
        endpoints_cluster_id(page, id);
    } else if (strcmp(path, CLUSTER_PATH) == 0 && named != NULL) {
        (void)snprintf(id, sizeof id, "%s", named);
    }
    return locator != NULL && locator_check_cluster(locator, id, error, error_size) == Q_EINVAL;
}

/* Checks the cluster version in the answers of /status and /v1/cluster. The tools assume at least
 * CLUSTER_VERSION_MIN, and each one that depends on it reads one of these pages first. */
static bool is_of_old_cluster(const char *path, const json_t *page, char *error, size_t error_size)
{
    const json_t *upgrade = json_object_get(page, "upgrade");
    /* A node of this release finalizes such a cluster itself, and its status shows what delays
     * that. */
    const bool is_status = strcmp(path, "/status") == 0 &&
                           cluster_number(upgrade, "supported_version") < CLUSTER_VERSION_MAX;
    if (!is_status && strcmp(path, CLUSTER_PATH) != 0) {
        return false;
    }
    const long long version = cluster_number(is_status ? upgrade : page, "cluster_version");
    if (version == 0 || version >= CLUSTER_VERSION_MIN) {
        return false;
    }
    (void)snprintf(error, error_size,
                   "the cluster runs at version %lld, and this program needs version %d. Take a "
                   "backup with the cluster's own release first. Then run release 0.%d.0 on all "
                   "nodes and `quorate upgrade finalize`, or stop all nodes and start them with "
                   "this release, which finalizes the cluster itself",
                   version, CLUSTER_VERSION_MIN, CLUSTER_VERSION_MIN);
    return true;
}

/* Sends one request to one node. Returns the same as cluster_ask, and frees and replaces
 * *answer. */
static int call_node(const struct cluster_client *client, struct http_call call, json_t **answer)
{
    struct http_answer raw;
    char error[500];
    call.address = client->http;
    call.timeout_ms = client->timeout_ms;
    call.cluster_id = client->locator != NULL ? client->locator->cluster_id : NULL;
    json_decref(*answer);
    int status = http_call(&call, &raw, error, sizeof error);
    if (status == Q_OK) {
        *answer = take_object(&raw);
        if (is_of_other_cluster(client->locator, call.path, *answer, error, sizeof error)) {
            status = STATUS_OTHER_CLUSTER;
        } else if (!client->accepts_old_cluster &&
                   is_of_old_cluster(call.path, *answer, error, sizeof error)) {
            status = STATUS_OLD_CLUSTER;
        } else {
            return raw.status;
        }
        json_decref(*answer);
    }
    *answer = json_pack("{s:o}", "message", json_string_nocheck(error));
    return status;
}

/* Returns whether a member of this cluster has answered. A node that has restarted with an empty
 * disk answers too, but with "not_ready". */
static bool is_from_member(int status, const json_t *answer)
{
    return status >= 0 && status != STATUS_OTHER_CLUSTER &&
           !cluster_field_is(answer, "error", "not_ready");
}

/* Sends a GET to one node after another until a member of the cluster answers. Results are as for
 * call_node. */
static int read_any_node(const struct cluster_client *client, const char *path, json_t **answer)
{
    struct locator *locator = followed_locator(client);
    size_t left = locator != NULL ? locator_node_count(locator) : 1;
    int status = 0;
    do {
        status = call_node(client, (struct http_call){.method = "GET", .path = path}, answer);
    } while (!is_from_member(status, *answer) && --left > 0 && locator_fail_over(locator));
    return status;
}

/* Prints nothing if `errors` is NULL. */
static json_t *fetch(const struct cluster_client *client,
                     const char *path,
                     const char *array,
                     FILE *errors)
{
    json_t *json = NULL;
    const int status = read_any_node(client, path, &json);
    if (status == 200 && json_is_array(json_object_get(json, array))) {
        return json;
    }
    if (errors != NULL && status < 0) {
        cluster_error(client, "%s%s", cluster_text(json, "message"),
                      status != Q_EINVAL ? "; --url names another node" : "");
    } else if (errors != NULL) {
        complain_of_answer(client, status, json);
    }
    json_decref(json);
    return NULL;
}

void cluster_learn_members(const struct cluster_client *client)
{
    json_t *status =
        followed_locator(client) != NULL ? fetch(client, "/status", "nodes", NULL) : NULL;
    const json_t *self = cluster_node(status, cluster_number(status, "self"));
    const json_t *nodes = json_object_get(status, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        if (json_array_get(nodes, i) != self) {
            locator_learn(client->locator, member_address(self),
                          member_address(json_array_get(nodes, i)));
        }
    }
    json_decref(status);
}

json_t *cluster_fetch_members(const struct cluster_client *client, FILE *errors)
{
    json_t *status = fetch(client, "/status", "nodes", errors);
    member_addresses_correct(client, status);
    return status;
}

json_t *cluster_get(const struct cluster_client *client, const char *path, const char *array)
{
    return fetch(client, path, array, client->errors);
}

json_t *cluster_fetch(const struct cluster_client *client, FILE *errors)
{
    return fetch(client, CLUSTER_PATH, "nodes", errors);
}

json_t *cluster_fetch_version(const struct cluster_client *client, uint64_t version)
{
    const uint64_t until_ms = clock_monotonic_ms() + VERSION_WAIT_MS;
    for (;;) {
        json_t *cluster = cluster_fetch(client, client->errors);
        if (cluster == NULL || (uint64_t)cluster_number(cluster, "version") >= version ||
            !deadline_pause(until_ms, VERSION_POLL_MS)) {
            return cluster;
        }
        json_decref(cluster);
    }
}

bool cluster_keyspace_name(const struct cluster_client *client,
                           const char *text,
                           char out_name[KEYSPACE_NAME_SIZE])
{
    int64_t number = 0;
    (void)snprintf(out_name, KEYSPACE_NAME_SIZE, "%s", text);
    if (!bytes_to_int64(bytes_of_text(text), &number)) {
        return true;
    }
    json_t *cluster = cluster_fetch(client, client->errors);
    const json_t *keyspaces = json_object_get(cluster, "keyspaces");
    const json_t *keyspace = cluster_find_text(keyspaces, "name", text);
    keyspace = keyspace != NULL ? keyspace : cluster_find_number(keyspaces, "number", number);
    if (keyspace != NULL) {
        (void)snprintf(out_name, KEYSPACE_NAME_SIZE, "%s", cluster_text(keyspace, "name"));
    }
    const bool is_answered = cluster != NULL;
    json_decref(cluster);
    return is_answered;
}

int cluster_append_json(const char *text, size_t size, void *out)
{
    buf_append(out, bytes_of(text, size));
    return 0;
}

int cluster_ask(const struct cluster_client *client,
                const char *method,
                const char *path,
                json_t *body,
                json_t **out_answer)
{
    struct buf text = {0};
    if (body != NULL) {
        (void)json_dump_callback(body, cluster_append_json, &text, JSON_COMPACT);
        json_decref(body);
    }
    const struct locator *locator = followed_locator(client);
    const bool is_read = strcmp(method, "GET") == 0;
    int status = 200;
    *out_answer = NULL;
    /* A change is sent only once. A read before it finds a live node. */
    if (is_read || (locator != NULL && locator->cluster_id[0] != '\0')) {
        status = read_any_node(client, is_read ? path : CLUSTER_PATH, out_answer);
        status = status < 0 && !is_read ? Q_EUNAVAILABLE : status;
    }
    if (!is_read && status == 200) {
        const struct http_call call = {.method = method, .path = path, .body = buf_bytes(&text)};
        status = call_node(client, call, out_answer);
    }
    buf_deinit(&text);
    return status;
}

int cluster_ask_until_served(const struct cluster_client *client,
                             const char *method,
                             const char *path,
                             json_t *body,
                             json_t **out_answer,
                             bool *out_was_in_doubt)
{
    struct retry retry = retry_begin(followed_locator(client), client->timeout_ms);
    *out_was_in_doubt = false;
    for (;;) {
        const int status = cluster_ask(client, method, path, json_incref(body), out_answer);
        const bool is_in_doubt = status == Q_EUNKNOWN || status == 504;
        *out_was_in_doubt |= is_in_doubt;
        if (!(is_in_doubt || status == Q_EUNAVAILABLE || status == 503) || !retry_again(&retry)) {
            return status;
        }
        json_decref(*out_answer);
    }
}

enum cli_exit cluster_error_of(const struct cluster_client *client,
                               int status,
                               const json_t *answer)
{
    if (status > 0) {
        complain_of_answer(client, status, answer);
        return status == 504 ? CLI_OUTCOME_UNKNOWN : CLI_ERROR;
    }
    /* If a node was reached, it may have begun the change. */
    const bool is_sent = status != Q_EINVAL && status != Q_EUNAVAILABLE;
    cluster_error(client, "%s%s", cluster_text(answer, "message"),
                  is_sent ? "; it may or may not take effect: look with `quorate member list` "
                            "or `quorate keyspace list`"
                          : "");
    return is_sent ? CLI_OUTCOME_UNKNOWN : CLI_ERROR;
}

enum cli_exit cluster_change(const struct cluster_client *client,
                             const char *method,
                             const char *path,
                             json_t *body,
                             uint64_t *out_id,
                             uint64_t *out_version)
{
    json_t *json = NULL;
    const int status = cluster_ask(client, method, path, body, &json);
    const enum cli_exit code =
        status == 200 && json != NULL ? CLI_OK : cluster_error_of(client, status, json);
    if (code == CLI_OK) {
        *out_id = (uint64_t)cluster_number(json, "id");
        *out_version = (uint64_t)cluster_number(json, "version");
    }
    json_decref(json);
    return code;
}
