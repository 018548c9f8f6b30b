#include "front/http/console/profile.h"

#include "front/http/answer.h"
#include "node/control/health/availability.h"
#include "node/router/request/keyspaces.h"

#include <stdio.h>

static json_t *make_node(const struct front *front, const struct cluster_node *node)
{
    const struct console_profile *profile = front->console.profile;
    char address[NODE_ADDRESS_SIZE_MAX];
    (void)snprintf(address, sizeof address, "%s", node->peer.text);
    if (profile->node_address != NULL) {
        profile->node_address(front->node->control, node, address);
    }
    const int number = profile->node_number(front, node);
    return json_pack("{s:o,s:o,s:s}", "number", http_json_of_count(node->id), "label",
                     number >= 0 ? json_sprintf("%d", number) : json_string(address), "address",
                     address);
}

static json_t *make_shard(const struct front *front, const struct cluster_shard *shard)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    const bool is_leaderless = cluster_shard_is_leaderless(map, shard);
    const size_t serving = shard_replicas_serving(front->node->control, shard);
    const size_t needed = shard_replicas_needed(map, shard);
    const char *service = serving >= needed              ? "full"
                          : is_leaderless && serving > 0 ? "partial"
                                                         : "none";
    return json_pack("{s:o,s:o,s:s,s:i}", "id", http_json_of_count(shard->group), "label",
                     front->console.profile->shard_label(shard), "service", service, "may_fail",
                     (int)serving - (int)needed);
}

void console_profile_add_terms(json_t *session, const struct front *front)
{
    const struct console_profile *profile = front->console.profile;
    if (profile == NULL) {
        return;
    }
    (void)json_object_set_new(session, "profile",
                              json_pack("{s:s,s:s,s:s,s:s,s:s}", "name", profile->name, "keyspace",
                                        profile->keyspace, "encoding", profile->encoding,
                                        "node_noun", profile->node_noun, "shard_noun",
                                        profile->shard_noun));
}

void console_profile_add_status(json_t *status, const struct front *front)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    if (front->console.profile == NULL || map == NULL) {
        return;
    }
    json_t *nodes = json_array();
    for (size_t i = 0; i < map->node_count; i++) {
        (void)json_array_append_new(nodes, make_node(front, &map->nodes[i]));
    }
    const struct cluster_keyspace *keyspace =
        node_keyspace_by_name(front->node->ctx, bytes_of_text(front->console.profile->keyspace));
    json_t *shards = json_array();
    for (size_t i = 0; keyspace != NULL && i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id) {
            (void)json_array_append_new(shards, make_shard(front, &map->shards[i]));
        }
    }
    (void)json_object_set_new(status, "profile",
                              json_pack("{s:o,s:o}", "nodes", nodes, "shards", shards));
}
