#include "front/http/admin/upgrade.h"

#include "base/err.h"
#include "front/http/answer.h"
#include "front/http/console/profile.h"
#include "front/http/json_text.h"
#include "front/stats/metrics.h"
#include "node/links/upgrade.h"

#include <stdio.h>

static json_t *make_member(const struct links *links, const struct cluster_node *member)
{
    const uint16_t supported = node_supported_version(links, member->id);
    json_t *json = json_object();
    http_json_set_count(json, "number", member->id);
    http_json_set(json, "address", http_json_of_bytes(cluster_address_bytes(&member->peer)));
    http_json_set(json, "supported_version",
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
        http_json_append(nodes, make_member(node->links, &map->nodes[i]));
    }
    const uint16_t supported = node_supported_version(node->links, node_self(node->ctx));
    json_t *json = json_object();
    http_json_set_count(json, "cluster_version", map->cluster_version);
    http_json_set_count(json, "supported_version", supported);
    http_json_set(json, "finalized", json_boolean(map->cluster_version >= supported));
    http_json_set_count(json, "converting", metrics_converting_count(node->groups));
    http_json_set(json, "nodes", nodes);
    return json;
}

/* The older system's own settings decide how many replicas its keyspace has. */
static bool is_of_dialect(const struct front *front, const struct cluster_keyspace *keyspace)
{
    const struct console_profile *profile = front->console.profile;
    return profile != NULL && strcmp(profile->keyspace, keyspace->name.text) == 0;
}

json_t *http_upgrade_page_json(const struct front *front)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    json_t *raised = json_array();
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (replication_is_raised_by_finalize(map, keyspace) &&
            keyspace->succeeds == KEYSPACE_NONE && !is_of_dialect(front, keyspace)) {
            http_json_append(raised, json_pack("{ss si}", "name", keyspace->name.text, "rf",
                                               keyspace->replication));
        }
    }
    json_t *json = http_upgrade_json(front->node);
    http_json_set(json, "raises_rf", raised);
    return json;
}

struct kept_names {
    const struct cluster_map *map;
    bool is_named[CLUSTER_KEYSPACES_MAX]; /* Indexed like map->keyspaces. */
    char unknown[CLUSTER_NAME_SIZE_MAX];  /* A valid name that no keyspace has. */
};

static bool take_kept_names(const json_t *value, void *out)
{
    struct kept_names *names = out;
    for (size_t i = 0; i < json_array_size(value); i++) {
        const json_t *item = json_array_get(value, i);
        const struct bytes text = json_text_bytes(item);
        struct cluster_name name;
        if (text.size == 0 || cluster_name_set(&name, text) != Q_OK) {
            return false;
        }
        const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_name(names->map, text);
        if (keyspace == NULL) {
            memcpy(names->unknown, name.text, sizeof names->unknown);
        } else {
            names->is_named[keyspace - names->map->keyspaces] = true;
        }
    }
    return json_is_array(value);
}

bool http_upgrade_read_kept(const struct front *front,
                            struct bytes body,
                            struct cluster_keyspace_ids *kept,
                            struct http_fields_error *out_error)
{
    static const struct http_field fields[] = {
        {"keep_rf", "a list of names of keyspaces", take_kept_names}};
    struct kept_names names = {.map = node_map(front->node->ctx)};
    if (!http_fields_read(body, fields, 1, &names, out_error)) {
        return false;
    }
    if (names.unknown[0] != '\0') {
        *out_error = (struct http_fields_error){.field = "keep_rf"};
        (void)snprintf(out_error->message, sizeof out_error->message,
                       "there is no keyspace %s, nothing was done: see quorate upgrade status",
                       names.unknown);
        return false;
    }
    for (size_t i = 0; i < names.map->keyspace_count; i++) {
        if (names.is_named[i] || is_of_dialect(front, &names.map->keyspaces[i])) {
            kept->ids[kept->count++] = names.map->keyspaces[i].id;
        }
    }
    return true;
}
