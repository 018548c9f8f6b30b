#include "front/http/admin/upgrade.h"

#include "front/http/answer.h"
#include "front/stats/metrics.h"
#include "node/links/upgrade.h"

static json_t *make_member(const struct links *links, const struct cluster_node *member)
{
    const uint16_t supported = node_supported_version(links, member->id);
    json_t *json = json_object();
    (void)json_object_set_new(json, "number", http_json_of_count(member->id));
    (void)json_object_set_new(json, "address",
                              http_json_of_bytes(cluster_address_bytes(&member->peer)));
    (void)json_object_set_new(json, "supported_version",
                              supported != 0 ? http_json_of_count(supported) : json_null());
    return json;
}

json_t *http_upgrade_json(const struct node *node)
{
    const struct cluster_map *map = node_map(node->ctx);
    if (map == NULL) {
        return json_null();
    }
    json_t *nodes = json_array();
    for (size_t i = 0; i < map->node_count; i++) {
        (void)json_array_append_new(nodes, make_member(node->links, &map->nodes[i]));
    }
    const uint16_t supported = node_supported_version(node->links, node_self(node->ctx));
    json_t *json = json_object();
    (void)json_object_set_new(json, "cluster_version", http_json_of_count(map->cluster_version));
    (void)json_object_set_new(json, "supported_version", http_json_of_count(supported));
    (void)json_object_set_new(json, "finalized", json_boolean(map->cluster_version >= supported));
    (void)json_object_set_new(json, "converting",
                              http_json_of_count(metrics_converting_count(node->groups)));
    (void)json_object_set_new(json, "nodes", nodes);
    return json;
}

void http_upgrade_print(struct buf *out, const struct front *front)
{
    http_print_json(out, http_upgrade_json(front->node));
}
