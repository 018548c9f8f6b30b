#include "core/cluster/change/map_edit.h"

#include "base/array.h"
#include "base/check.h"
#include "core/cluster/planner/spread.h"
#include "core/cluster/zones.h"

/* An array of items that begin with a 32-bit id and are sorted by it. */
struct items {
    uint8_t *memory;
    size_t item_size;
    size_t *count;
    size_t max;
};

_Static_assert(offsetof(struct cluster_node, id) == 0, "items begin with their id");
_Static_assert(offsetof(struct cluster_keyspace, id) == 0, "items begin with their id");
_Static_assert(offsetof(struct cluster_shard, group) == 0, "items begin with their id");

static uint32_t item_id(const struct items *items, size_t at)
{
    uint32_t id = 0;
    memcpy(&id, items->memory + at * items->item_size, sizeof id);
    return id;
}

/* Returns the index at which `id` is, or would be inserted. */
static size_t item_place(const struct items *items, uint32_t id)
{
    return LOWER_BOUND(i, *items->count, item_id(items, i) < id);
}

static bool item_is_at(const struct items *items, size_t at, uint32_t id)
{
    return at < *items->count && item_id(items, at) == id;
}

static bool put_item(const struct items *items, const void *item)
{
    uint32_t id = 0;
    memcpy(&id, item, sizeof id);
    const size_t at = item_place(items, id);
    uint8_t *place = items->memory + at * items->item_size;
    if (!item_is_at(items, at, id)) {
        if (*items->count == items->max) {
            return false;
        }
        memmove(place + items->item_size, place, (*items->count - at) * items->item_size);
        ++*items->count;
    }
    memcpy(place, item, items->item_size);
    return true;
}

static void take_out(const struct items *items, uint32_t id)
{
    const size_t at = item_place(items, id);
    if (!item_is_at(items, at, id)) {
        return;
    }
    uint8_t *place = items->memory + at * items->item_size;
    --*items->count;
    memmove(place, place + items->item_size, (*items->count - at) * items->item_size);
}

static struct items nodes_of(struct cluster_map *map)
{
    return (struct items){.memory = (uint8_t *)map->nodes,
                          .item_size = sizeof map->nodes[0],
                          .count = &map->node_count,
                          .max = CLUSTER_NODES_MAX};
}

static struct items keyspaces_of(struct cluster_map *map)
{
    return (struct items){.memory = (uint8_t *)map->keyspaces,
                          .item_size = sizeof map->keyspaces[0],
                          .count = &map->keyspace_count,
                          .max = CLUSTER_KEYSPACES_MAX};
}

static struct items shards_of(struct cluster_map *map)
{
    return (struct items){.memory = (uint8_t *)map->shards,
                          .item_size = sizeof map->shards[0],
                          .count = &map->shard_count,
                          .max = CLUSTER_SHARDS_MAX};
}

bool map_edit_put_node(struct cluster_map *map, const struct cluster_node *node)
{
    const struct items items = nodes_of(map);
    return put_item(&items, node);
}

bool map_edit_put_keyspace(struct cluster_map *map, const struct cluster_keyspace *keyspace)
{
    const struct items items = keyspaces_of(map);
    return put_item(&items, keyspace);
}

bool map_edit_put_shard(struct cluster_map *map, const struct cluster_shard *shard)
{
    const struct items items = shards_of(map);
    return put_item(&items, shard);
}

static void remove_shards_of(struct cluster_map *map, keyspace_id keyspace)
{
    size_t kept = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace != keyspace) {
            if (kept != i) {
                map->shards[kept] = map->shards[i];
            }
            kept++;
        }
    }
    map->shard_count = kept;
}

void map_edit_remove(struct cluster_map *map, enum cluster_gone_kind kind, uint32_t id)
{
    struct items items = {0};
    switch (kind) {
    case CLUSTER_GONE_NODE: items = nodes_of(map); break;
    case CLUSTER_GONE_KEYSPACE:
        remove_shards_of(map, id);
        items = keyspaces_of(map);
        break;
    case CLUSTER_GONE_SHARD: items = shards_of(map); break;
    }
    take_out(&items, id);
}

void map_edit_forget(struct cluster_map *map, uint64_t version)
{
    size_t dropped = 0;
    while (dropped < map->gone_count && map->gone[dropped].changed <= version) {
        dropped++;
    }
    ARRAY_REMOVE(map->gone, map->gone_count, 0, dropped);
}

void map_edit_let_go(struct cluster_map *map, enum cluster_gone_kind kind, uint32_t id)
{
    const struct cluster_node *node = kind == CLUSTER_GONE_NODE ? cluster_map_node(map, id) : NULL;
    const struct cluster_gone gone = {
        .kind = kind, .id = id, .changed = map->version, .nonce = node == NULL ? 0 : node->nonce};
    map_edit_remove(map, kind, id);
    if (map->gone_count == CLUSTER_GONE_MAX) {
        map->forgotten = map->gone[0].changed;
        map_edit_forget(map, map->forgotten);
    }
    /* If one version removes more items than the list holds, none of them is listed. */
    if (map->forgotten < map->version) {
        map->gone[map->gone_count++] = gone;
    }
}

void map_edit_add_shards(struct cluster_map *map,
                         const struct cluster_keyspace *keyspace,
                         size_t first,
                         const bool *is_dead)
{
    const size_t end = cluster_keyspace_shards(keyspace);
    Q_CHECK(map->shard_count + end - first <= CLUSTER_SHARDS_MAX);
    const size_t wanted = cluster_map_replication(map, keyspace);
    struct spread spread;
    spread_init(&spread, map, is_dead, NULL);
    spread_count(&spread, keyspace->id);
    spread.zone_limit = keyspace->must_span_zones ? wanted / 2 : 0;
    for (size_t i = first; i < end; i++) {
        struct cluster_shard *shard = &map->shards[map->shard_count++];
        *shard = (struct cluster_shard){.group = map->next_group++,
                                        .keyspace = keyspace->id,
                                        .index = (uint16_t)i,
                                        .changed = map->version,
                                        .epoch = 1};
        spread_fill(&spread, wanted, &shard->replicas);
        Q_CHECK(shard->replicas.count > 0);
        shard->target = shard->replicas;
        shard->first = shard->replicas;
        /* A new shard has no earlier entries, so it spans zones without its leader's report. */
        shard->spans_zones = zones_rule_binds(map, shard);
    }
}

/* These reuse the const lookups, and turn their results into writable pointers. */
struct cluster_node *map_edit_node(struct cluster_map *map, node_id id)
{
    const struct cluster_node *found = cluster_map_node(map, id);
    return found == NULL ? NULL : &map->nodes[found - map->nodes];
}

struct cluster_keyspace *map_edit_keyspace(struct cluster_map *map, keyspace_id id)
{
    const struct cluster_keyspace *found = cluster_map_keyspace(map, id);
    return found == NULL ? NULL : &map->keyspaces[found - map->keyspaces];
}

struct cluster_shard *map_edit_shard(struct cluster_map *map, group_id group)
{
    if (group == CLUSTER_GROUP_ROOT) {
        return map->version == 0 ? NULL : &map->root;
    }
    const struct cluster_shard *found = cluster_map_shard(map, group);
    return found == NULL ? NULL : &map->shards[found - map->shards];
}
