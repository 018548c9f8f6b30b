#include "server/restore_at/map_manifest.h"

#include "base/err.h"
#include "cli/backup/format/manifest.h"
#include "cli/backup/scripts.h"
#include "front/acl/http_users.h"
#include "front/http/admin/cluster.h"
#include "front/http/admin/scripts.h"

/* Returns the keyspace's split keys, ascending, without those that a reshard is adding. */
static json_t *make_splits(const struct cluster_map *map, const struct cluster_keyspace *keyspace)
{
    json_t *splits = json_array();
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace != keyspace->id || shard->split.size == 0 ||
            shard->index >= keyspace->shard_count) {
            continue;
        }
        json_t *split = json_stringn_nocheck((const char *)shard->split.bytes, shard->split.size);
        manifest_add_split(splits, split);
    }
    return splits;
}

static json_t *make_keyspaces(const struct cluster_map *map)
{
    json_t *keyspaces = json_array();
    for (size_t i = 0; i < map->keyspace_count; i++) {
        struct cluster_keyspace keyspace = map->keyspaces[i];
        if (keyspace.succeeds != KEYSPACE_NONE) {
            continue;
        }
        keyspace.next_count = 0; /* Hides reshard progress, which needs a running node. */
        json_t *json = http_keyspace_json(NULL, map, &keyspace);
        (void)json_object_set_new(json, "splits", make_splits(map, &keyspace));
        (void)json_object_set_new(json, "data", json_array());
        (void)json_array_append_new(keyspaces, json);
    }
    return keyspaces;
}

static int add_scripts(struct machine *root, const struct cluster_client *client, json_t *manifest)
{
    struct buf reply = {0};
    uint64_t cursor = 0;
    size_t size = 0;
    int err = Q_OK;
    for (bool has_more = true; has_more;) {
        const struct request request = http_scripts_request(cursor);
        buf_clear(&reply);
        err = machine_read(root, &request, &reply);
        if (err != Q_OK) {
            break;
        }
        json_t *page = http_scripts_page(&request, buf_bytes(&reply), &cursor);
        has_more = backup_scripts_add_page(client, page, manifest, &size) && cursor != 0;
        json_decref(page);
    }
    buf_deinit(&reply);
    return err;
}

int map_manifest_fill(struct machine *root, const struct cluster_client *client, json_t *manifest)
{
    (void)json_object_set_new(manifest, "cluster_version",
                              json_integer(root->map->cluster_version));
    (void)json_object_set_new(manifest, "keyspaces", make_keyspaces(root->map));
    (void)json_object_set_new(manifest, "users", http_users_records(root->map));
    return add_scripts(root, client, manifest);
}
