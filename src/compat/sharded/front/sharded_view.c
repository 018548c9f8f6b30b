/* Serves /view (the node list) and /shard/ for the dialect `sharded`: answers the queries, and
 * parses the change requests for sharded_change.c. */
#include "compat/common/front/view.h"
#include "compat/common/node/reservation.h"
#include "compat/sharded/front/sharded.h"
#include "db/reply.h"
#include "front/acl/http_access.h"
#include "front/http/answer.h"
#include "node/control/health/reachability.h"
#include "node/control/health/readiness.h"

#include <stdio.h>

#define COUNT_MS   2000
#define NO_SHARD   "There is no such shard"
#define NO_ADDRESS "The body must have a socket-address IP:PORT"

/* --- Shards ----------------------------------------------------------------------------------- */

/* Returns the shard with a client's shard id, which is its index plus one, or NULL. */
static const struct cluster_shard *sharded_shard(const struct http_session *http, struct bytes id)
{
    const struct cluster_keyspace *keyspace = sharded_keyspace(http);
    const struct cluster_map *map = node_map(http->session->front->node->ctx);
    int64_t number = 0;
    if (keyspace == NULL || !bytes_to_int64(id, &number)) {
        return NULL;
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id && map->shards[i].index + 1 == number) {
            return &map->shards[i];
        }
    }
    return NULL;
}

static void answer_member(struct http_session *http, const char *name, json_t *value)
{
    json_t *json = json_object();
    (void)json_object_set_new(json, name, value);
    sharded_answer(http, 200, json);
}

static json_t *address_of(const struct node *node, node_id id)
{
    const struct cluster_node *member = cluster_map_node(node_map(node->ctx), id);
    char address[NODE_ADDRESS_SIZE_MAX];
    if (member == NULL) {
        return json_null();
    }
    view_client_address(node->control, member, address);
    return json_string(address);
}

/* Returns the ids of the shards whose target includes the node, or of all shards for NODE_NONE. */
static json_t *ids_of_shards(const struct http_session *http, node_id id)
{
    const struct cluster_keyspace *keyspace = sharded_keyspace(http);
    const struct cluster_map *map = node_map(http->session->front->node->ctx);
    json_t *ids = json_array();
    for (size_t i = 0; keyspace != NULL && i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == keyspace->id &&
            (id == NODE_NONE || cluster_members_have(&shard->target, id))) {
            (void)json_array_append_new(ids, json_integer(shard->index + 1));
        }
    }
    return ids;
}

static void serve_ids(struct http_session *http)
{
    answer_member(http, "shard-ids", ids_of_shards(http, NODE_NONE));
}

static void serve_own_id(struct http_session *http)
{
    const struct node *node = http->session->front->node;
    const struct cluster_map *map = node_map(node->ctx);
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == sharded_keyspace(http)->id &&
            node_awaits_keys(node->control, &map->shards[i])) {
            sharded_answer_error(http, 503, VIEW_COPYING);
            return;
        }
    }
    json_t *ids = ids_of_shards(http, node_self(node->ctx));
    json_t *own = json_array_get(ids, 0);
    answer_member(http, "node-shard-id", own != NULL ? json_incref(own) : json_null());
    json_decref(ids);
}

static void serve_members(struct http_session *http, const struct cluster_shard *shard)
{
    json_t *members = json_array();
    for (size_t i = 0; i < shard->target.count; i++) {
        (void)json_array_append_new(members,
                                    address_of(http->session->front->node, shard->target.nodes[i]));
    }
    answer_member(http, "shard-members", members);
}

static void on_counted(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item);
    if (item.kind == REPLY_INTEGER) {
        answer_member(http, "shard-key-count", json_integer(item.integer));
    } else {
        sharded_answer_error(http, 503, "Cannot forward request");
    }
    session_wake(http->session);
}

static void serve_key_count(struct http_session *http, const struct cluster_shard *shard)
{
    if (node_awaits_keys(http->session->front->node->control, shard)) {
        sharded_answer_error(http, 503, VIEW_COPYING);
        return;
    }
    http->node_request =
        (struct node_request){.request = {.op = OP_DBSIZE, .keyspace = shard->keyspace},
                              .only_group = shard->group,
                              .timeout_ms = COUNT_MS};
    http_ask_node(http, on_counted);
}

/* --- The view --------------------------------------------------------------------------------- */

/* If this node is cut off, it cannot judge by silence, and relies on the other nodes' reports. */
static bool is_in_reach(const struct node *node, node_id id)
{
    if (node_is_cut_off(node->control, node_self(node->ctx))) {
        return node_is_up(node->control, id);
    }
    return links_silent_ms(node->links, id) < SHARDED_SILENT_MS &&
           !node_is_cut_off(node->control, id);
}

static void serve_view(struct http_session *http)
{
    const struct node *node = http->session->front->node;
    const struct cluster_map *map = node_map(node->ctx);
    json_t *view = json_array();
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        const bool is_new = member->state == CLUSTER_NODE_JOINING &&
                            node_member_age_ms(node->control, member->id) < SHARDED_SILENT_MS;
        if (view_has(member) && (is_new || is_in_reach(node, member->id))) {
            (void)json_array_append_new(view, address_of(node, member->id));
        }
    }
    answer_member(http, "view", view);
}

/* --- Changes ---------------------------------------------------------------------------------- */

/* Appends the body's socket-address. Returns false after answering with an error. */
static bool take_address(struct http_session *http, struct buf *out_address)
{
    struct json_member member = {.name = "socket-address"};
    char peer[NODE_ADDRESS_SIZE_MAX];
    if (!sharded_read_body(http, &member, 1)) {
        return false;
    }
    if (!json_scan_string(member.value, out_address) ||
        !view_peer_address(buf_bytes(out_address), peer)) {
        sharded_answer_error(http, 400, NO_ADDRESS);
        return false;
    }
    return true;
}

static void change_view(struct http_session *http)
{
    struct buf address = {0};
    if (take_address(http, &address)) {
        const bool is_put = http->request.method == HTTP_METHOD_PUT;
        (is_put ? sharded_add_node : sharded_remove_node)(http, buf_bytes(&address));
    }
    buf_deinit(&address);
}

static void change_members(struct http_session *http, const struct cluster_shard *shard)
{
    struct buf address = {0};
    if (take_address(http, &address)) {
        sharded_add_member(http, shard, buf_bytes(&address));
    }
    buf_deinit(&address);
}

static void serve_reshard(struct http_session *http)
{
    struct json_member member = {.name = "shard-count"};
    int64_t count = 0;
    if (!sharded_read_body(http, &member, 1)) {
        return;
    }
    if (bytes_to_int64(member.value, &count) && count > 0) {
        sharded_reshard(http, count);
    } else {
        sharded_answer_error(http, 400, "The body must have a shard-count above 0");
    }
}

/* --- Pages ------------------------------------------------------------------------------------ */

struct sharded_page {
    const char *path; /* A trailing '/' means that a shard id follows. */
    enum http_method method;
    void (*serve)(struct http_session *http);
    void (*serve_shard)(struct http_session *http, const struct cluster_shard *shard);
};

static const struct sharded_page pages[] = {
    {"/view", HTTP_METHOD_GET, serve_view, NULL},
    {"/view", HTTP_METHOD_PUT, change_view, NULL},
    {"/view", HTTP_METHOD_DELETE, change_view, NULL},
    {"/shard/ids", HTTP_METHOD_GET, serve_ids, NULL},
    {"/shard/node-shard-id", HTTP_METHOD_GET, serve_own_id, NULL},
    {"/shard/members/", HTTP_METHOD_GET, NULL, serve_members},
    {"/shard/key-count/", HTTP_METHOD_GET, NULL, serve_key_count},
    {"/shard/add-member/", HTTP_METHOD_PUT, NULL, change_members},
    {"/shard/reshard", HTTP_METHOD_PUT, serve_reshard, NULL},
};

static bool is_at(struct bytes path, const struct sharded_page *page, struct bytes *out_id)
{
    const struct bytes own = bytes_of_text(page->path);
    if (page->serve != NULL) {
        return bytes_equal(path, own);
    }
    if (path.size <= own.size || memcmp(path.data, own.data, own.size) != 0) {
        return false;
    }
    *out_id = bytes_of(path.data + own.size, path.size - own.size);
    return true;
}

static void serve_page(struct http_session *http, const struct sharded_page *page, struct bytes id)
{
    if (node_map(http->session->front->node->ctx) == NULL || sharded_keyspace(http) == NULL) {
        sharded_answer_error(http, 503, SHARDED_NOT_READY);
        return;
    }
    if (page->serve != NULL) {
        page->serve(http);
        return;
    }
    const struct cluster_shard *shard = sharded_shard(http, id);
    if (shard == NULL) {
        sharded_answer_error(http, 404, NO_SHARD);
        return;
    }
    page->serve_shard(http, shard);
}

const char *sharded_method_name(enum http_method method)
{
    return method == HTTP_METHOD_GET ? "GET" : method == HTTP_METHOD_PUT ? "PUT" : "DELETE";
}

bool sharded_view_serve(struct http_session *http, struct bytes path)
{
    char allow[32] = "";
    size_t used = 0;
    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++) {
        struct bytes id = {0};
        if (!is_at(path, &pages[i], &id)) {
            continue;
        }
        if (pages[i].method == http->request.method) {
            if (pages[i].method == HTTP_METHOD_GET || http_access_may_change_view(http)) {
                serve_page(http, &pages[i], id);
            }
            return true;
        }
        used += (size_t)snprintf(allow + used, sizeof allow - used, "%s%s", used > 0 ? ", " : "",
                                 sharded_method_name(pages[i].method));
    }
    if (used > 0) {
        http_answer_method(http, allow);
    }
    return used > 0;
}
