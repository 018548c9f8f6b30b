#include "front/http/console/profile.h"

#include "front/http/answer.h"
#include "node/context/facts.h"
#include "node/control/health/availability.h"
#include "node/router/request/keyspaces.h"

#include <stdio.h>

/* A finding names at most this many shards. */
#define NAMED_SHARDS_MAX 4

enum service { SERVICE_FULL, SERVICE_PARTIAL, SERVICE_NONE };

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

static enum service service_of(const struct front *front, const struct cluster_shard *shard)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    const size_t serving = shard_replicas_serving(front->node->control, shard);
    if (serving >= shard_replicas_needed(map, shard)) {
        return SERVICE_FULL;
    }
    return cluster_shard_is_leaderless(map, shard) && serving > 0 ? SERVICE_PARTIAL : SERVICE_NONE;
}

static json_t *make_shard(const struct front *front, const struct cluster_shard *shard)
{
    static const char *const SERVICES[] = {
        [SERVICE_FULL] = "full", [SERVICE_PARTIAL] = "partial", [SERVICE_NONE] = "none"};
    const size_t serving = shard_replicas_serving(front->node->control, shard);
    const size_t needed = shard_replicas_needed(node_map(front->node->ctx), shard);
    const char *service = SERVICES[service_of(front, shard)];
    return json_pack("{s:o,s:o,s:s,s:i}", "id", http_json_of_count(shard->group), "label",
                     front->console.profile->shard_label(shard), "service", service, "may_fail",
                     (int)serving - (int)needed);
}

/* Appends the keyspace's shards that give `service`, such as "shards 2, 3", if there are any. */
static void print_shards(struct buf *out,
                         const struct front *front,
                         const struct cluster_keyspace *keyspace,
                         enum service service)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    group_id named[NAMED_SHARDS_MAX];
    size_t count = 0;
    size_t total = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        total += shard->keyspace == keyspace->id;
        if (shard->keyspace == keyspace->id && service_of(front, shard) == service) {
            named[count++ % NAMED_SHARDS_MAX] = shard->group;
        }
    }
    if (count > NAMED_SHARDS_MAX) {
        buf_append_format(out, "%zu of %zu shards", count, total);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        buf_append_format(out, "%s%u", i > 0 ? ", " : count > 1 ? "shards " : "shard ", named[i]);
    }
}

const struct cluster_keyspace *console_profile_keyspace(const struct front *front)
{
    const struct console_profile *profile = front->console.profile;
    return profile != NULL
               ? node_keyspace_by_name(front->node->ctx, bytes_of_text(profile->keyspace))
               : NULL;
}

void console_profile_add_findings(struct status_findings *findings,
                                  const struct front *front,
                                  const struct cluster_keyspace *keyspace)
{
    const bool is_raft = keyspace->engine == CLUSTER_ENGINE_RAFT;
    struct buf shards = {0};
    print_shards(&shards, front, keyspace, SERVICE_NONE);
    if (buf_size(&shards) > 0) {
        buf_append_format(
            status_findings_add(findings, is_raft ? STATUS_NO_QUORUM : STATUS_UNAVAILABLE),
            "node %u reaches no %s of %.*s, so requests for those keys fail",
            node_self(front->node->ctx), is_raft ? "majority" : "replica", (int)buf_size(&shards),
            (const char *)buf_bytes(&shards).data);
    }
    buf_clear(&shards);
    print_shards(&shards, front, keyspace, SERVICE_PARTIAL);
    if (buf_size(&shards) > 0) {
        buf_append_format(status_findings_add(findings, STATUS_LIMITED),
                          "in %.*s, only requests at level ONE succeed", (int)buf_size(&shards),
                          (const char *)buf_bytes(&shards).data);
    }
    buf_deinit(&shards);
    if (!shard_is_available(front->node->control, &node_map(front->node->ctx)->root)) {
        buf_append_text(status_findings_add(findings, STATUS_MAP_FROZEN),
                        "the cluster map has no majority, which changes of membership and "
                        "placement need");
    }
}

void console_profile_add_terms(json_t *session, const struct front *front)
{
    const struct console_profile *profile = front->console.profile;
    if (profile == NULL) {
        return;
    }
    http_json_set(session, "profile",
                  json_pack("{s:s,s:s,s:s,s:s,s:s}", "name", profile->name, "keyspace",
                            profile->keyspace, "encoding", profile->encoding, "node_noun",
                            profile->node_noun, "shard_noun", profile->shard_noun));
}

void console_profile_add_status(json_t *status, const struct front *front)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    if (front->console.profile == NULL || map == NULL) {
        return;
    }
    json_t *nodes = json_array();
    for (size_t i = 0; i < map->node_count; i++) {
        http_json_append(nodes, make_node(front, &map->nodes[i]));
    }
    const struct cluster_keyspace *keyspace = console_profile_keyspace(front);
    json_t *shards = json_array();
    for (size_t i = 0; keyspace != NULL && i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id) {
            http_json_append(shards, make_shard(front, &map->shards[i]));
        }
    }
    http_json_set(status, "profile", json_pack("{s:o,s:o}", "nodes", nodes, "shards", shards));
}
