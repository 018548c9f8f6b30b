/* GET /v1/cluster/keyspaces/NAME/copy: shows this node's copy of one leaderless key, and its
 * pending hints (writes kept for other replicas) for that key. */
#include "node/leaderless/inspect/key_copy.h"

#include "base/err.h"
#include "front/acl/directory.h"
#include "front/acl/http_access.h"
#include "front/acl/selectors.h"
#include "front/http/admin/cluster.h"
#include "front/http/admin/inspect.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/options.h"
#include "node/router/request/keyspaces.h"

#define PREVIEW_SIZE_MAX  256
#define PREVIEW_PARTS_MAX 10 /* Even, so that a field keeps its value. */

struct answer {
    const struct session *session;
    struct bytes key;
    json_t *json;
};

/* Checks a further command's permission. The route itself needs only GET, which would show just a
 * string's newest value. */
static bool may_run(const struct answer *answer, const char *command)
{
    return !answer->session->front->checks_access ||
           selectors_allow_key(session_user(answer->session), command, answer->key,
                               KEY_ACCESS_READ);
}

/* Returns whether the part was truncated. */
static bool add_part(json_t *values, struct bytes part)
{
    const bool is_cut = part.size > PREVIEW_SIZE_MAX;
    http_json_append(
        values, json_text_or_base64(bytes_of(part.data, is_cut ? PREVIEW_SIZE_MAX : part.size)));
    return is_cut;
}

/* Returns whether anything was left out. */
static bool add_values(const struct answer *answer, const struct key_copy *copy, json_t *values)
{
    const struct crdt_view *view = &copy->view;
    if (view->kind == CRDT_NOTHING) {
        return false;
    }
    const bool may_list = may_run(answer, view->kind == CRDT_SET    ? "smembers"
                                          : view->kind == CRDT_HASH ? "hgetall"
                                                                    : "q.siblings");
    if (view->kind == CRDT_STRING && (view->sibling_count < 2 || !may_list)) {
        char number[24];
        return add_part(values, crdt_text(view, number));
    }
    struct crdt_parts parts = copy->parts;
    struct bytes part;
    bool is_cut = false;
    while (may_list && json_array_size(values) < PREVIEW_PARTS_MAX &&
           crdt_parts_next(&parts, &part)) {
        is_cut = add_part(values, part) || is_cut;
    }
    return is_cut || json_array_size(values) < copy->parts.count;
}

static void add_copy(void *context, const struct key_copy *copy)
{
    const struct answer *answer = context;
    const bool is_stored = copy->dot.hlc != 0;
    const char *holds = copy->view.kind != CRDT_NOTHING ? crdt_kind_name(copy->view.kind)
                        : is_stored                     ? "deleted"
                                                        : "nothing";
    json_t *values = json_array();
    const bool is_cut = add_values(answer, copy, values);
    json_t *version =
        is_stored ? json_sprintf("%llu.%u", (unsigned long long)copy->dot.hlc, copy->dot.origin)
                  : json_string("");
    json_t *json = json_pack("{s:s,s:o,s:o,s:o,s:o,s:b}", "holds", holds, "version", version,
                             "written_ms", http_json_of_count(copy->written_ms), "digest",
                             json_sprintf("%016llx", (unsigned long long)copy->digest), "values",
                             values, "truncated", is_cut);
    if (copy->target == NODE_NONE) {
        http_json_set(answer->json, "copy", json);
    } else {
        http_json_set_count(json, "target", copy->target);
        http_json_append(json_object_get(answer->json, "hints"), json);
    }
}

static void answer_copy(struct http_session *http,
                        const struct cluster_keyspace *keyspace,
                        struct bytes key)
{
    if (keyspace->engine != CLUSTER_ENGINE_LEADERLESS) {
        http_answer_error(http, 400, "bad_parameter",
                          "the keyspace is not leaderless: read the key with ?inspect=1",
                          cluster_name_bytes(&keyspace->name));
        return;
    }
    if (key.size == 0 || key.size > KEY_SIZE_MAX) {
        http_answer_error(http, 400, "bad_parameter", "a key has 1 byte to 16 KiB",
                          bytes_of_text("for"));
        return;
    }
    const struct node *node = http->session->front->node;
    const group_id group = node_group_of_key(node->ctx, keyspace->id, key);
    struct answer answer = {http->session, key, json_pack("{s:[]}", "hints")};
    const int err = key_copy_visit_stored(node->leaderless, group, key, add_copy, &answer);
    if (err != Q_OK) {
        json_decref(answer.json);
        http_answer_error(http, 503, "not_ready", "this replica cannot be read",
                          bytes_of_text(err_text(err)));
        return;
    }
    const bool is_complete = key_copy_visit_hints(node->leaderless, group, key, add_copy, &answer);
    http_json_set(answer.json, "hints_complete", json_boolean(is_complete));
    http_answer_json(http, 200, answer.json);
}

void http_inspect_copy(struct http_session *http, const struct http_words *words)
{
    const struct cluster_keyspace *keyspace =
        http_cluster_is_known(http) ? http_options_keyspace(http, words->at[0]) : NULL;
    struct buf key = {0};
    char unfinished[RESTORE_MARK_TEXT_SIZE];
    if (restore_mark_explain(node_map(http->session->front->node->ctx), keyspace, unfinished)) {
        http_answer_error(http, 503, "loading", "the keyspace is being restored",
                          bytes_of_text(unfinished));
    } else if (keyspace != NULL && http_inspect_read_key(http, &key) &&
               http_access_has_key(http, OP_GET, buf_bytes(&key))) {
        answer_copy(http, keyspace, buf_bytes(&key));
    }
    buf_deinit(&key);
}
