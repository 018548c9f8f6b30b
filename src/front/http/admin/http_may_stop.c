#include "front/http/admin/http_may_stop.h"

#include "front/http/admin/http_cluster.h"
#include "front/http/http_answer.h"
#include "front/refills.h"

/* The shards that need the node, and the one that the answer explains. */
struct objection {
    size_t count;
    const struct cluster_shard *shard;
    struct shard_margin margin;
    bool is_permanent; /* The shard needs all of its replicas, so waiting does not help. */
};

static struct objection find_objection(const struct node *node, node_id id)
{
    const struct cluster_map *map = node_map(node->ctx);
    struct objection objection = {0};
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i < map->shard_count ? &map->shards[i] : &map->root;
        struct shard_margin margin;
        if (!shard_needs_node(node->control, shard, id, &margin)) {
            continue;
        }
        const bool is_permanent =
            margin.needed == shard->replicas.count && !cluster_shard_is_moving(shard);
        if (objection.count == 0 || (is_permanent && !objection.is_permanent)) {
            objection = (struct objection){objection.count, shard, margin, is_permanent};
        }
        objection.count++;
    }
    return objection;
}

static void explain(struct buf *out,
                    const struct node *node,
                    node_id id,
                    const struct objection *objection)
{
    const struct cluster_map *map = node_map(node->ctx);
    const struct cluster_shard *shard = objection->shard;
    buf_append_format(out, "node %u may not stop: ", id);
    if (shard->group == CLUSTER_GROUP_ROOT) {
        buf_append_text(out, "the cluster map");
    } else {
        buf_append_format(out, "shard %u of keyspace ", shard->group);
        buf_append(out, cluster_name_bytes(&cluster_map_keyspace(map, shard->keyspace)->name));
    }
    buf_append_format(out, " needs %zu of its %u replicas, and would have %zu",
                      objection->margin.needed, (unsigned)shard->replicas.count,
                      objection->margin.current);
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const struct replica_health health =
            node_replica_health(node->control, shard, shard->replicas.nodes[i]);
        if (health.state != REPLICA_CURRENT &&
            !nodes_stop_together(node->control, health.node, id)) {
            buf_append_text(out, "; ");
            refill_describe(out, &health);
        }
    }
    if (objection->count > 1) {
        buf_append_format(out, "; %zu groups need the node", objection->count);
    }
}

static void answer_no(struct http_session *http, node_id id, const struct objection *objection)
{
    struct buf text = {0};
    explain(&text, http->session->front->node, id, objection);
    buf_append(&text, bytes_of("", 1));
    const char *message = (const char *)buf_bytes(&text).data;
    if (objection->is_permanent) {
        http_answer_error(http, 409, "no_spare_replica", message, bytes_of(NULL, 0));
    } else {
        http_answer_error(http, 503, "node_needed", message, bytes_of(NULL, 0));
    }
    buf_deinit(&text);
}

static void answer_yes(struct http_session *http, node_id id)
{
    const struct node *node = http->session->front->node;
    const struct cluster_map *map = node_map(node->ctx);
    json_t *unverified = json_array();
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id other = map->nodes[i].id;
        if (!nodes_stop_together(node->control, other, id) &&
            node_predates_health_reports(node->control, other)) {
            (void)json_array_append_new(unverified, http_json_of_count(other));
        }
    }
    http_answer_json(http, 200,
                     json_pack("{s:I,s:b,s:o}", "node", (json_int_t)id, "may_stop", true,
                               "unverified", unverified));
}

void http_may_stop(struct http_session *http, const struct http_words *words)
{
    if (!http_cluster_is_known(http)) {
        return;
    }
    const struct node *node = http->session->front->node;
    int64_t number = 0;
    if (!bytes_to_int64(words->at[0], &number) || number < 1 || number > UINT32_MAX ||
        cluster_map_node(node_map(node->ctx), (node_id)number) == NULL) {
        http_answer_error(http, 404, "no_node",
                          "no member has this number: see quorate member list", words->at[0]);
        return;
    }
    const struct objection objection = find_objection(node, (node_id)number);
    if (objection.count > 0) {
        answer_no(http, (node_id)number, &objection);
    } else {
        answer_yes(http, (node_id)number);
    }
}
