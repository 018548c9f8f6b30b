#include "front/http/admin/cluster.h"

#include "base/err.h"
#include "front/http/admin/change.h"
#include "front/http/admin/upgrade.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/options.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/control/health/reachability.h"
#include "node/control/lifecycle/cut_log.h"

#include <stdio.h>

/* --- What all changes have in common ---------------------------------------------------------- */

bool http_cluster_is_known(struct http_session *http)
{
    if (node_map(http->session->front->node->ctx) == NULL) {
        struct node_status status;
        node_status(http->session->front->node, &status);
        http_answer_error(http, 503, "not_ready", "this node does not know its cluster yet",
                          bytes_of_text(status.waiting_for));
        return false;
    }
    return true;
}

bool http_cluster_has_json(struct http_session *http)
{
    const struct http_request *request = &http->request;
    if (request->method != HTTP_METHOD_DELETE &&
        !http_options_type_is(request, "APPLICATION/JSON")) {
        http_answer_error(http, 415, "bad_type",
                          "send Content-Type: application/json, also without a body",
                          bytes_of(NULL, 0));
        return false;
    }
    return true;
}

bool http_cluster_may_change(struct http_session *http)
{
    if (!http_cluster_has_json(http)) {
        return false;
    }
    if (http->request.body.size > HTTP_FIELDS_BODY_MAX) {
        http_answer_error(http, 413, "too_big", "the body exceeds 64 KiB", bytes_of(NULL, 0));
        return false;
    }
    return http_cluster_is_known(http);
}

static void answer_bad_field(struct http_session *http, const struct http_fields_error *error)
{
    http_answer_error(http, 400, "bad_field", error->message, bytes_of_text(error->field));
}

/* Returns whether the body has no members, and otherwise answers with an error. */
static bool takes_no_fields(struct http_session *http)
{
    struct http_fields_error error;
    if (http_fields_read(http->request.body, NULL, 0, NULL, &error)) {
        return true;
    }
    answer_bad_field(http, &error);
    return false;
}

/* --- Nodes ------------------------------------------------------------------------------------ */

/* Returns false after answering with an error. */
static bool read_node(struct http_session *http, struct bytes word, node_id *out_node)
{
    int64_t number = 0;
    if (!bytes_to_int64(word, &number) || number < 1 || number > UINT32_MAX) {
        http_answer_error(http, 404, "not_found",
                          "a node is named by its number: see quorate member list", word);
        return false;
    }
    *out_node = (node_id)number;
    return true;
}

static bool take_address(const json_t *value, void *out)
{
    return json_is_string(value) && cluster_address_set(out, json_text_bytes(value)) == Q_OK;
}

/* `replaced` is NODE_NONE to add a node without replacing one. */
static void invite_node(struct http_session *http, node_id replaced)
{
    static const struct http_field fields[] = {
        {"address", "the HOST:PORT of a peer", take_address}};
    struct http_fields_error error;
    struct cluster_address address = {0};
    if (!http_fields_read(http->request.body, fields, 1, &address, &error)) {
        answer_bad_field(http, &error);
        return;
    }
    if (address.text[0] == '\0') {
        error =
            (struct http_fields_error){"say the address at which the new node waits", "address"};
        answer_bad_field(http, &error);
        return;
    }
    struct http_change *change = http_change_new(http, HTTP_CHANGE_INVITE);
    change->node = replaced;
    change->address = address;
    http_change_start(change);
}

void http_cluster_invite(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (http_cluster_may_change(http)) {
        invite_node(http, NODE_NONE);
    }
}

void http_cluster_replace(struct http_session *http, const struct http_words *words)
{
    node_id replaced = NODE_NONE;
    if (!http_cluster_may_change(http) || !read_node(http, words->at[0], &replaced)) {
        return;
    }
    if (cluster_map_node(node_map(http->session->front->node->ctx), replaced) == NULL) {
        http_answer_error(http, 404, "not_found", "there is no such node: see quorate member list",
                          words->at[0]);
        return;
    }
    invite_node(http, replaced);
}

void http_cluster_waive(struct http_session *http, const struct http_words *words)
{
    const struct node *node = http->session->front->node;
    node_id lost = NODE_NONE;
    if (!http_cluster_may_change(http) || !takes_no_fields(http) ||
        !read_node(http, words->at[0], &lost)) {
        return;
    }
    if (cluster_map_node(node_map(node->ctx), lost) == NULL) {
        http_answer_error(http, 404, "not_found", "there is no such node: see quorate member list",
                          words->at[0]);
    } else if (node_is_up(node->control, lost)) {
        http_answer_error(http, 409, "refused", "that node is running: wait for it, or stop it",
                          words->at[0]);
    } else {
        const json_int_t count = (json_int_t)cut_log_waive(node->control, lost);
        http_answer_json(http, 200, json_pack("{s:I}", "groups", count));
    }
}

static void change_state(struct http_session *http,
                         const struct http_words *words,
                         enum cluster_node_state state)
{
    node_id node = NODE_NONE;
    if (http_cluster_may_change(http) && takes_no_fields(http) &&
        read_node(http, words->at[0], &node)) {
        struct http_change *change = http_change_new(http, HTTP_CHANGE_STATE);
        change->node = node;
        change->state = state;
        http_change_start(change);
    }
}

void http_cluster_drain(struct http_session *http, const struct http_words *words)
{
    change_state(http, words, CLUSTER_NODE_DRAINING);
}

void http_cluster_remove(struct http_session *http, const struct http_words *words)
{
    change_state(http, words, CLUSTER_NODE_REMOVING);
}

void http_cluster_resume(struct http_session *http, const struct http_words *words)
{
    change_state(http, words, CLUSTER_NODE_NORMAL);
}

/* --- Leaders ---------------------------------------------------------------------------------- */

void http_cluster_evict(struct http_session *http, const struct http_words *words)
{
    node_id node = NODE_NONE;
    if (http_cluster_may_change(http) && takes_no_fields(http) &&
        read_node(http, words->at[0], &node)) {
        struct http_change *change = http_change_new(http, HTTP_CHANGE_EVICT);
        change->node = node;
        change->evicts = http->request.method == HTTP_METHOD_PUT;
        http_change_start(change);
    }
}

static bool take_node(const json_t *value, void *out)
{
    int64_t number = 0;
    const bool is_fine = http_fields_integer(value, &number) && number > 0 && number <= UINT32_MAX;
    *(node_id *)out = (node_id)number;
    return is_fine;
}

void http_cluster_pin(struct http_session *http, const struct http_words *words)
{
    static const struct http_field fields[] = {{"node", "the number of a node", take_node}};
    const bool is_pin = http->request.method == HTTP_METHOD_PUT;
    struct http_fields_error error = {"say which node is to lead", "node"};
    node_id node = NODE_NONE;
    int64_t shard = 0;
    if (!http_cluster_may_change(http)) {
        return;
    }
    if (!bytes_to_int64(words->at[0], &shard) || shard < 0 || shard > UINT32_MAX) {
        http_answer_error(http, 404, "not_found",
                          "a shard is named by its number: see quorate status", words->at[0]);
        return;
    }
    if (!http_fields_read(http->request.body, fields, is_pin ? 1 : 0, &node, &error) ||
        (is_pin && node == NODE_NONE)) {
        answer_bad_field(http, &error);
        return;
    }
    struct http_change *change = http_change_new(http, HTTP_CHANGE_PIN);
    change->shard = (group_id)shard;
    change->node = node;
    http_change_start(change);
}

/* --- Keyspaces -------------------------------------------------------------------------------- */

/* Returns false, after answering 404, if `word` is not a valid keyspace name. */
static bool read_name(struct http_session *http, struct bytes word, struct cluster_name *out_name)
{
    if (word.size > 0 && cluster_name_set(out_name, word) == Q_OK) {
        return true;
    }
    http_answer_error(http, 404, "not_found",
                      "there is no keyspace of that name: `quorate keyspace list` shows them",
                      word);
    return false;
}

bool http_cluster_read_keyspace(struct http_session *http,
                                bool is_new,
                                struct http_keyspace *out_keyspace)
{
    struct http_fields_error error;
    if (!http_keyspace_read(http->request.body, is_new, out_keyspace, &error)) {
        answer_bad_field(http, &error);
        return false;
    }
    return true;
}

void http_cluster_create_keyspace(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (!http_cluster_may_change(http)) {
        return;
    }
    struct http_change *change = http_change_new(http, HTTP_CHANGE_CREATE);
    if (!http_cluster_read_keyspace(http, true, &change->keyspace)) {
        http_change_free(change);
        return;
    }
    http_change_start(change);
}

void http_cluster_alter_keyspace(struct http_session *http, const struct http_words *words)
{
    struct cluster_name name;
    if (!http_cluster_may_change(http) || !read_name(http, words->at[0], &name)) {
        return;
    }
    struct http_change *change = http_change_new(http, HTTP_CHANGE_ALTER);
    if (!http_cluster_read_keyspace(http, false, &change->keyspace)) {
        http_change_free(change);
        return;
    }
    change->name = name;
    http_change_start(change);
}

void http_cluster_drop_keyspace(struct http_session *http, const struct http_words *words)
{
    struct cluster_name name;
    if (!http_cluster_may_change(http) || !read_name(http, words->at[0], &name)) {
        return;
    }
    struct bytes force = bytes_of_text("false");
    (void)http_query_find(http->request.query, "force", &force);
    const bool is_forced = bytes_equal(force, bytes_of_text("true"));
    if (!is_forced && !bytes_equal(force, bytes_of_text("false"))) {
        http_answer_error(http, 400, "bad_field", "force must be true or false",
                          bytes_of_text("force"));
        return;
    }
    if (!takes_no_fields(http)) {
        return;
    }
    struct http_change *change = http_change_new(http, HTTP_CHANGE_DROP);
    change->name = name;
    change->is_forced = is_forced;
    http_change_start(change);
}

/* --- Backups --- */

void http_cluster_backed_up(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (http_cluster_may_change(http) && takes_no_fields(http)) {
        node_note_backup(http->session->front->node->control);
        http_answer(http, 200, bytes_of_text("{\"noted\":true}\n"));
    }
}

/* --- Pages ------------------------------------------------------------------------------------ */

static void serve_page(struct http_session *http, json_t *(*make)(const struct front *front))
{
    const struct front *front = http->session->front;
    if (!http_cluster_is_known(http)) {
        return;
    }
    node_ask_silent(front->node->control);
    http_answer_json(http, 200, make(front));
}

void http_cluster_map(struct http_session *http, const struct http_words *words)
{
    (void)words;
    serve_page(http, http_cluster_json);
}

void http_cluster_events(struct http_session *http, const struct http_words *words)
{
    (void)words;
    serve_page(http, http_events_json);
}

void http_cluster_conflicts(struct http_session *http, const struct http_words *words)
{
    (void)words;
    serve_page(http, http_conflicts_json);
}

/* --- Upgrades --------------------------------------------------------------------------------- */

void http_cluster_upgrade(struct http_session *http, const struct http_words *words)
{
    (void)words;
    serve_page(http, http_upgrade_page_json);
}

void http_cluster_finalize(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (!http_cluster_may_change(http)) {
        return;
    }
    struct http_change *change = http_change_new(http, HTTP_CHANGE_FINALIZE);
    struct http_fields_error error;
    if (!http_upgrade_read_kept(http->session->front, http->request.body, &change->kept, &error)) {
        http_change_free(change);
        answer_bad_field(http, &error);
        return;
    }
    http_change_start(change);
}
