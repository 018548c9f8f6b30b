#include "harness/cluster_maps.h"

#include "base/check.h"
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/change/map_edit.h"

#include <stdio.h>
#include <stdlib.h>

static void set_address(struct cluster_address *address, const char *host, size_t number)
{
    char text[32];
    (void)snprintf(text, sizeof text, "%s%zu:1", host, number);
    Q_CHECK(cluster_address_set(address, bytes_of_text(text)) == Q_OK);
}

struct cluster_genesis maps_genesis(size_t nodes)
{
    struct cluster_genesis genesis = {.version = 1};
    Q_CHECK(nodes <= 7);
    genesis.list.count = nodes;
    for (size_t i = 0; i < nodes; i++) {
        set_address(&genesis.list.addresses[i], "n", i + 1);
        genesis.nonces[i] = 101 + i;
    }
    Q_CHECK(cluster_list_sort(&genesis.list) == Q_OK);
    genesis.cluster_id = cluster_genesis_id(&genesis);
    return genesis;
}

static void set_zone(struct cluster_node *node, size_t zones)
{
    char text[24] = "";
    if (zones > 0) {
        (void)snprintf(text, sizeof text, "z%zu", (size_t)node->id % zones);
    }
    Q_CHECK(cluster_name_set(&node->zone, bytes_of_text(text)) == Q_OK);
}

node_id maps_add_node(struct cluster_map *map, size_t zones)
{
    map->version++;
    struct cluster_node node = {
        .id = map->next_node++, .state = CLUSTER_NODE_NORMAL, .changed = map->version};
    node.nonce = 100 + node.id;
    set_address(&node.peer, "n", node.id);
    set_zone(&node, zones);
    Q_CHECK(map_edit_put_node(map, &node));
    return node.id;
}

void maps_init(
    struct cluster_map *map, size_t nodes, size_t zones, uint16_t shards, uint8_t replication)
{
    /* Few enough for their numbers to be in the order of their names. */
    const struct cluster_genesis genesis = maps_genesis(nodes < 7 ? nodes : 7);
    cluster_map_from_genesis(map, &genesis, 1, 1);
    for (size_t i = 0; i < map->node_count; i++) {
        set_zone(&map->nodes[i], zones);
    }
    while (map->node_count < nodes) {
        (void)maps_add_node(map, zones);
    }
    map->keyspaces[0].replication = replication;
    map->keyspaces[0].shard_count = shards;
    map->keyspaces[0].first_count = shards;
    map->shard_count = 0;
    map->next_group = CLUSTER_GROUP_FIRST;
    map_edit_add_shards(map, &map->keyspaces[0], 0, NULL);
    Q_CHECK(cluster_map_is_valid(map));
}

struct cluster_keyspace maps_keyspace(uint16_t number,
                                      enum cluster_placement placement,
                                      uint16_t shards)
{
    struct cluster_keyspace keyspace = {.number = number,
                                        .engine = CLUSTER_ENGINE_RAFT,
                                        .placement = placement,
                                        .level = CLUSTER_LEVEL_LINEARIZABLE,
                                        .floor = CLUSTER_LEVEL_LOCAL,
                                        .replication = 1,
                                        .shard_count = shards,
                                        .value_size_max = 1000};
    char name[16];
    (void)snprintf(name, sizeof name, "k%u", (unsigned)number);
    Q_CHECK(cluster_name_set(&keyspace.name, bytes_of_text(name)) == Q_OK);
    if (placement == CLUSTER_PLACEMENT_SLOTS) {
        keyspace.first_count = shards;
    }
    if (placement == CLUSTER_PLACEMENT_RING) {
        keyspace.virtual_nodes = PLACEMENT_VIRTUAL_NODES;
    }
    return keyspace;
}

keyspace_id maps_add_keyspace(struct cluster_map *map,
                              struct cluster_keyspace keyspace,
                              const struct cluster_split *splits)
{
    map->version++;
    keyspace.id = map->next_keyspace++;
    keyspace.created = map->version;
    keyspace.changed = map->version;
    Q_CHECK(map_edit_put_keyspace(map, &keyspace));
    map_edit_add_shards(map, &keyspace, 0, NULL);
    for (size_t i = 1; splits != NULL && i < keyspace.shard_count; i++) {
        map->shards[map->shard_count - keyspace.shard_count + i].split = splits[i - 1];
    }
    Q_CHECK(cluster_map_is_valid(map));
    return keyspace.id;
}

struct cluster_split maps_split(const char *text)
{
    struct cluster_split split = {.size = (uint8_t)strlen(text)};
    Q_CHECK(strlen(text) <= CLUSTER_SPLIT_SIZE_MAX);
    memcpy(split.bytes, text, split.size);
    return split;
}

struct bytes maps_delta(const struct cluster_map *map, uint64_t since)
{
    uint8_t *memory = malloc(CLUSTER_MAP_ENCODED_MAX);
    Q_CHECK(memory != NULL);
    struct writer w = writer_of(memory, CLUSTER_MAP_ENCODED_MAX);
    cluster_map_delta(map, since, &w);
    Q_CHECK(!w.failed);
    return bytes_of(memory, writer_size(&w));
}

void maps_delta_free(struct bytes delta)
{
    free((void *)(uintptr_t)delta.data);
}

bool maps_equal(const struct cluster_map *a, const struct cluster_map *b)
{
    static uint8_t memory[2][CLUSTER_MAP_ENCODED_MAX];
    struct writer left = writer_of(memory[0], sizeof memory[0]);
    struct writer right = writer_of(memory[1], sizeof memory[1]);
    cluster_map_delta(a, 0, &left);
    cluster_map_delta(b, 0, &right);
    Q_CHECK(!left.failed && !right.failed);
    return bytes_equal(bytes_of(memory[0], writer_size(&left)),
                       bytes_of(memory[1], writer_size(&right)));
}

struct placement maps_placement(const struct cluster_map *map,
                                const struct cluster_keyspace *keyspace)
{
    struct placement placement;
    void *memory = malloc(placement_size(keyspace));
    Q_CHECK(memory != NULL);
    Q_CHECK(placement_build(&placement, map, keyspace, memory));
    return placement;
}

void maps_placement_free(struct placement *placement)
{
    free(placement->points);
    *placement = (struct placement){0};
}

int maps_set_state(struct cluster_map *map, const struct cluster_node *asked)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_STATE,
                                      .made_for = cluster_map_node(map, asked->id)->changed,
                                      .node = *asked};
    uint8_t bytes[64];
    struct writer w = writer_of(bytes, sizeof bytes);
    cluster_command_write(&w, &command);
    const int err = cluster_command_read(bytes_of(bytes, writer_size(&w)), &command);
    Q_CHECK(err == Q_OK);
    struct cluster_answer answer;
    return cluster_map_apply(map, &command, &answer);
}
