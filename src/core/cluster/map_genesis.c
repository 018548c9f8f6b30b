/* Builds the initial cluster map from the genesis record of the founding nodes (map 1,
 * genesis.h). */
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/map.h"
#include "core/cluster/planner/spread.h"
#include "core/cluster/replication.h"
#include "core/cluster/restore_mark.h"

#define DEFAULT_NAME "default"

static void add_nodes(struct cluster_map *map, const struct cluster_genesis *genesis)
{
    for (size_t i = 0; i < genesis->list.count; i++) {
        struct cluster_node *node = &map->nodes[map->node_count++];
        *node = (struct cluster_node){.id = map->next_node++,
                                      .state = CLUSTER_NODE_NORMAL,
                                      .changed = map->version,
                                      .nonce = genesis->nonces[i]};
        const struct bytes address = cluster_address_bytes(&genesis->list.addresses[i]);
        const int err = cluster_address_set(&node->peer, address);
        Q_CHECK(err == Q_OK);
    }
}

static void add_root(struct cluster_map *map)
{
    struct cluster_shard *root = &map->root;
    *root =
        (struct cluster_shard){.group = CLUSTER_GROUP_ROOT, .changed = map->version, .epoch = 1};
    root->replicas.count = (uint8_t)cluster_voters_wanted(map->node_count);
    for (size_t i = 0; i < root->replicas.count; i++) {
        root->replicas.nodes[i] = map->nodes[i].id;
    }
    root->target = root->replicas;
    root->first = root->replicas;
}

void cluster_map_from_genesis(struct cluster_map *map,
                              const struct cluster_genesis *genesis,
                              uint16_t shard_count,
                              uint8_t replication)
{
    const size_t nodes = genesis->list.count;
    Q_CHECK(genesis->version > 0 && genesis->cluster_id != 0);
    Q_CHECK(nodes > 0 && nodes <= CLUSTER_NODES_MAX);
    Q_CHECK(shard_count > 0 && shard_count <= CLUSTER_SHARDS_MAX);
    Q_CHECK(replication > 0 && replication <= CLUSTER_REPLICAS_MAX);
    memset(map, 0, offsetof(struct cluster_map, keyspaces));
    map->cluster_id = genesis->cluster_id;
    map->version = genesis->version;
    map->cluster_version = cluster_genesis_version(genesis);
    map->next_node = 1;
    map->next_group = CLUSTER_GROUP_FIRST;
    add_nodes(map, genesis);
    add_root(map);
    struct cluster_keyspace keyspace = {.id = 1,
                                        .number = 0,
                                        .created = map->version,
                                        .changed = map->version,
                                        .engine = CLUSTER_ENGINE_RAFT,
                                        .placement = CLUSTER_PLACEMENT_SLOTS,
                                        .level = CLUSTER_LEVEL_LINEARIZABLE,
                                        .floor = CLUSTER_LEVEL_LOCAL,
                                        .shard_count = shard_count,
                                        .first_count = shard_count,
                                        .value_size_max = (uint32_t)VALUE_SIZE_DEFAULT};
    if (map->cluster_version >= CLUSTER_VERSION_3) {
        keyspace.value_size_max = (uint32_t)VALUE_SIZE_MAX;
    }
    replication_ask(map, &keyspace, replication);
    const char *name = genesis->list.awaits_restore ? RESTORE_MARK_AWAITED : DEFAULT_NAME;
    const int err = cluster_name_set(&keyspace.name, bytes_of_text(name));
    Q_CHECK(err == Q_OK);
    map->next_keyspace = keyspace.id + 1;
    map->keyspaces[map->keyspace_count++] = keyspace;
    map_edit_add_shards(map, &keyspace, 0, NULL);
    const bool is_valid = cluster_map_is_valid(map);
    Q_CHECK(is_valid);
}
