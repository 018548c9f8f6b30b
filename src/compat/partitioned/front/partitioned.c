#include "compat/partitioned/front/partitioned.h"

#include "base/check.h"
#include "base/err.h"
#include "compat/common/front/view.h"
#include "db/reply.h"
#include "front/acl/http_access.h"
#include "front/http/answer.h"
#include "node/control/health/readiness.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/split_brain.h"

#define NAME       "partitioned"
#define PATH       "/kvs"
#define NOT_MEMBER "node is not in the view"

/* Timeout for counting the keys of a partition. */
#define COUNT_MS 900

/* --- Where keys are --------------------------------------------------------------------------- */

void partitioned_describe(struct own_keyspace *out_own, size_t node_count, uint8_t partition_size)
{
    *out_own = (struct own_keyspace){.has_guests = true,
                                     .keyspace = {.number = CLUSTER_NUMBER_NONE,
                                                  .engine = CLUSTER_ENGINE_LEADERLESS,
                                                  .placement = CLUSTER_PLACEMENT_RENDEZVOUS,
                                                  .level = CLUSTER_LEVEL_CAUSAL,
                                                  .floor = CLUSTER_LEVEL_ONE,
                                                  .value_size_max = VALUE_SIZE_DEFAULT}};
    const int err = cluster_name_set(&out_own->keyspace.name, bytes_of_text(NAME));
    Q_CHECK(err == Q_OK && node_count <= CLUSTER_NODES_MAX);
    for (size_t i = 0; i < node_count; i++) {
        struct own_shard *shard = &out_own->shards[i / partition_size];
        shard->places[shard->count++] = (uint8_t)i;
        out_own->keyspace.shard_count = (uint16_t)(i / partition_size + 1);
    }
}

const struct cluster_keyspace *partitioned_keyspace(const struct node_context *ctx)
{
    return node_keyspace_by_name(ctx, bytes_of_text(NAME));
}

bool partitioned_read(const struct front *front, struct partitioning *out_partitions)
{
    *out_partitions = (struct partitioning){.size = front->partition_size};
    out_partitions->count =
        node_placements_of(front->node->ctx, bytes_of_text(NAME), out_partitions->members);
    for (uint16_t i = 0; i < out_partitions->count; i++) {
        out_partitions->ids[i] = (uint8_t)i;
    }
    const struct cluster_map *map = node_map(front->node->ctx);
    const struct cluster_keyspace *keyspace = partitioned_keyspace(front->node->ctx);
    for (size_t i = 0; out_partitions->count > 0 && i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == keyspace->id && shard->index < out_partitions->count) {
            out_partitions->ids[shard->index] = manual_placement_label(shard);
        }
    }
    return out_partitions->count > 0;
}

uint16_t partitioned_id_of(const struct node_context *ctx, struct bytes key)
{
    const struct cluster_keyspace *keyspace = partitioned_keyspace(ctx);
    const struct cluster_shard *shard =
        keyspace != NULL
            ? cluster_map_shard(node_map(ctx), node_group_of_key(ctx, keyspace->id, key))
            : NULL;
    return shard != NULL ? manual_placement_label(shard) : 0;
}

/* --- Requests and answers --------------------------------------------------------------------- */

void partitioned_refuse(struct http_session *http, int status, const char *text)
{
    char wait[VIEW_REASON_SIZE_MAX] = "";
    if (status == 503 && strcmp(text, VIEW_NO_QUORUM) != 0) {
        (void)view_explain_wait(http->session->front->node, wait); /* `wait` is used either way. */
    }
    http_answer_json(http, status,
                     json_pack("{s:s, s:s++}", "msg", "error", "error", text,
                               wait[0] != '\0' ? ": " : "", wait));
}

struct form partitioned_form(const struct http_session *http)
{
    struct bytes type = {0};
    (void)http_header_find(&http->request, "CONTENT-TYPE", &type); /* The header is optional. */
    return form_of(type, http->request.body);
}

enum form_result partitioned_field(const struct http_session *http,
                                   const char *name,
                                   struct buf *out)
{
    const struct form body = partitioned_form(http);
    const struct form query = {.kind = FORM_URLENCODED, .text = http->request.query};
    const enum form_result result = form_get(&body, name, PARTITIONED_VALUE_MAX, out);
    return result != FORM_ABSENT ? result : form_get(&query, name, PARTITIONED_VALUE_MAX, out);
}

/* Finds this node's partition. A node that restarted empty belongs to the partition of its address,
 * even while its predecessor is still listed there. */
static bool find_own(const struct node_context *ctx,
                     const struct partitioning *partitions,
                     uint16_t *out_number)
{
    const struct cluster_map *map = node_map(ctx);
    const struct cluster_node *self = cluster_map_node(map, node_self(ctx));
    bool is_found = partitioning_find(partitions, node_self(ctx), out_number);
    for (size_t i = 0; self != NULL && i < map->node_count && !is_found; i++) {
        is_found = self->replaces != NODE_NONE &&
                   cluster_address_compare(&map->nodes[i].peer, &self->peer) == 0 &&
                   partitioning_find(partitions, map->nodes[i].id, out_number);
    }
    return is_found;
}

/* The shard of this node's partition; CLUSTER_GROUP_ROOT when the map has changed meanwhile. */
static group_id own_group(const struct front *front, const struct partitioning *partitions)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    const keyspace_id keyspace = partitioned_keyspace(front->node->ctx)->id;
    uint16_t number = 0;
    (void)find_own(front->node->ctx, partitions, &number);
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace && map->shards[i].index == number) {
            return map->shards[i].group;
        }
    }
    return CLUSTER_GROUP_ROOT;
}

/* Returns false, after answering 503, if this node is still copying its partition's keys. */
static bool has_own_keys(struct http_session *http, const struct partitioning *partitions)
{
    const struct front *front = http->session->front;
    const group_id group = own_group(front, partitions);
    if (group != CLUSTER_GROUP_ROOT &&
        node_awaits_keys(front->node->control,
                         cluster_map_shard(node_map(front->node->ctx), group))) {
        partitioned_refuse(http, 503, VIEW_COPYING);
        return false;
    }
    return true;
}

static void count_keys(struct http_session *http, const struct partitioning *partitions);

static void on_counted(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item);
    struct partitioning partitions;
    if (item.kind == REPLY_INTEGER) {
        http_answer_json(http, 200, json_pack("{s:o}", "count", json_integer(item.integer)));
    } else if (partitioned_read(http->session->front, &partitions) &&
               own_group(http->session->front, &partitions) != request->only_group) {
        count_keys(http, &partitions); /* The view has changed meanwhile. */
    } else {
        partitioned_refuse(http, 503, "the keys cannot be counted now");
    }
    session_wake(http->session);
}

static void count_keys(struct http_session *http, const struct partitioning *partitions)
{
    const struct front *front = http->session->front;
    if (!has_own_keys(http, partitions)) {
        return;
    }
    http->node_request =
        (struct node_request){.request = {.op = OP_DBSIZE,
                                          .level = LEVEL_ONE,
                                          .keyspace = partitioned_keyspace(front->node->ctx)->id},
                              .timeout_ms = COUNT_MS,
                              .only_group = own_group(front, partitions)};
    http_ask_node(http, on_counted);
}

static void answer_own_partition(struct http_session *http, const struct partitioning *partitions)
{
    if (!has_own_keys(http, partitions)) {
        return;
    }
    uint16_t own = 0;
    (void)find_own(http->session->front->node->ctx, partitions, &own);
    http_answer_json(
        http, 200, json_pack("{s:s, s:i}", "msg", "success", "partition_id", partitions->ids[own]));
}

static void answer_partition_ids(struct http_session *http, const struct partitioning *partitions)
{
    json_t *list = json_array();
    for (int i = 0; i < partitions->count; i++) {
        (void)json_array_append_new(list, json_integer(partitions->ids[i]));
    }
    http_answer_json(http, 200,
                     json_pack("{s:s, s:o}", "msg", "success", "partition_id_list", list));
}

static void answer_members(struct http_session *http, const struct partitioning *partitions)
{
    struct buf text = {0};
    int64_t id = -1;
    const bool is_number = partitioned_field(http, "partition_id", &text) == FORM_FOUND &&
                           bytes_to_int64(buf_bytes(&text), &id);
    buf_deinit(&text);
    size_t number = 0;
    while (number < partitions->count && partitions->ids[number] != id) {
        number++;
    }
    if (!is_number || number == partitions->count) {
        partitioned_refuse(http, 404, "partition does not exist");
        return;
    }
    json_t *list = json_array();
    const struct node *node = http->session->front->node;
    const struct cluster_members *members = &partitions->members[number];
    for (size_t i = 0; i < members->count; i++) {
        char address[NODE_ADDRESS_SIZE_MAX];
        view_client_address(node->control, cluster_map_node(node_map(node->ctx), members->nodes[i]),
                            address);
        (void)json_array_append_new(list, json_string(address));
    }
    http_answer_json(http, 200,
                     json_pack("{s:s, s:o}", "msg", "success", "partition_members", list));
}

static const struct {
    const char *path;
    enum http_method method;
    void (*serve)(struct http_session *http, const struct partitioning *partitions);
} pages[] = {
    {PATH "/get_number_of_keys", HTTP_METHOD_GET, count_keys},
    {PATH "/get_partition_id", HTTP_METHOD_GET, answer_own_partition},
    {PATH "/get_all_partition_ids", HTTP_METHOD_GET, answer_partition_ids},
    {PATH "/get_partition_members", HTTP_METHOD_GET, answer_members},
    {PATH "/view_update", HTTP_METHOD_PUT, partitioned_update_view},
};

static void serve_page(struct http_session *http, const struct partitioning *partitions)
{
    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++) {
        if (!bytes_equal(http->request.path, bytes_of_text(pages[i].path))) {
            continue;
        }
        if (http->request.method == pages[i].method) {
            if (pages[i].method == HTTP_METHOD_GET || http_access_may_change_view(http)) {
                pages[i].serve(http, partitions);
            }
        } else {
            partitioned_refuse(http, 405, "method not allowed");
        }
        return;
    }
    partitioned_refuse(http, 404, "there is no such page");
}

/* Reads the partitions. Returns false, after answering with an error, if this node is in none. */
static bool is_in_view(struct http_session *http, struct partitioning *out_partitions)
{
    const struct front *front = http->session->front;
    char wait[VIEW_REASON_SIZE_MAX];
    uint16_t own = 0;
    if (partitioned_read(front, out_partitions)) {
        if (find_own(front->node->ctx, out_partitions, &own)) {
            return true;
        }
        partitioned_refuse(http, 404, NOT_MEMBER);
    } else if ((front->awaits_invite || node_is_outside(front->node->control)) &&
               !node_is_claimed(front->node->control) &&
               !membership_is_blocked(front->node->control) &&
               !view_explain_wait(front->node, wait)) {
        partitioned_refuse(http, 404, NOT_MEMBER);
    } else {
        partitioned_refuse(http, 503, "the nodes of the view have not found each other yet");
    }
    return false;
}

static void serve(struct http_session *http)
{
    const struct http_request *request = &http->request;
    struct partitioning partitions;
    if (!is_in_view(http, &partitions)) {
        return;
    }
    if (bytes_equal(request->path, bytes_of_text(PATH)) ||
        bytes_equal(request->path, bytes_of_text(PATH "/"))) {
        partitioned_serve_key(http);
    } else {
        serve_page(http, &partitions);
    }
}

const struct http_dialect partitioned_dialect = {
    .name = NAME, .keyspace = NAME, .serve = serve, .refuse = partitioned_refuse};
