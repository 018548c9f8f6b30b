/* Checks the invariants of a cluster map. */
#include "core/cluster/epoch.h"
#include "core/cluster/map.h"
#include "core/cluster/masters.h"
#include "core/cluster/placement.h"
#include "core/cluster/processes.h"
#include "core/cluster/zones.h"

static bool name_is_in_use(const struct cluster_name *name)
{
    return name->text[0] != '\0';
}

/* Whether nodes[at] has a higher id than all nodes before it, and a nonce and address that none of
 * them has. It may share the address of a node that it replaces or whose data directory is lost
 * (epoch.h), and since cluster version 3 of any node that is being removed. Quadratic overall, for
 * at most 128 nodes. */
static bool node_is_new(const struct cluster_map *map, size_t at)
{
    const struct cluster_node *node = &map->nodes[at];
    for (size_t i = 0; i < at; i++) {
        const struct cluster_node *other = &map->nodes[i];
        if (other->id >= node->id || other->nonce == node->nonce ||
            (node->replaces != other->id && !cluster_node_is_lost(other) &&
             (other->state != CLUSTER_NODE_REMOVING || map->cluster_version < CLUSTER_VERSION_3) &&
             memcmp(&other->peer, &node->peer, sizeof node->peer) == 0)) {
            return false;
        }
    }
    return true;
}

static bool listeners_are_valid(const struct cluster_node *node)
{
    if (node->listener_count > CLUSTER_LISTENERS_MAX) {
        return false;
    }
    for (size_t i = 0; i < node->listener_count; i++) {
        const struct cluster_listener *listener = &node->listeners[i];
        if (!name_is_in_use(&listener->name) ||
            (listener->kind != CLUSTER_LISTENER_RESP && listener->kind != CLUSTER_LISTENER_HTTP) ||
            cluster_node_listener(node, cluster_name_bytes(&listener->name)) != listener) {
            return false;
        }
    }
    return true;
}

static bool node_is_valid(const struct cluster_map *map, size_t at)
{
    const struct cluster_node *node = &map->nodes[at];
    if (node->id == NODE_NONE || node->id >= map->next_node || node->nonce == 0 ||
        node->changed > map->version || node->state < CLUSTER_NODE_JOINING ||
        node->state > CLUSTER_NODE_REMOVING || !listeners_are_valid(node) ||
        !node_is_new(map, at) ||
        ((node->is_given_up || node->is_removed_by_client) &&
         node->state != CLUSTER_NODE_REMOVING)) {
        return false;
    }
    if (node->replaces == NODE_NONE) {
        return true;
    }
    const struct cluster_node *old = cluster_map_node(map, node->replaces);
    return old != NULL && old != node && old->state == CLUSTER_NODE_REMOVING;
}

static bool keyspace_is_new(const struct cluster_map *map, size_t at)
{
    const struct cluster_keyspace *keyspace = &map->keyspaces[at];
    for (size_t i = 0; i < at; i++) {
        const struct cluster_keyspace *other = &map->keyspaces[i];
        const bool has_its_name = name_is_in_use(&keyspace->name) &&
                                  memcmp(&other->name, &keyspace->name, sizeof other->name) == 0;
        if (other->id >= keyspace->id || has_its_name ||
            (other->succeeds != KEYSPACE_NONE && other->succeeds == keyspace->succeeds) ||
            (other->number == keyspace->number && other->number != CLUSTER_NUMBER_NONE)) {
            return false;
        }
    }
    return true;
}

static bool levels_are_valid(const struct cluster_keyspace *keyspace)
{
    return (!keyspace->keeps_siblings || keyspace->engine == CLUSTER_ENGINE_LEADERLESS) &&
           (keyspace->engine == CLUSTER_ENGINE_RAFT ||
            keyspace->engine == CLUSTER_ENGINE_LEADERLESS) &&
           keyspace->level >= CLUSTER_LEVEL_LINEARIZABLE && keyspace->level <= CLUSTER_LEVEL_ALL &&
           keyspace->floor >= CLUSTER_LEVEL_LINEARIZABLE && keyspace->floor <= CLUSTER_LEVEL_ALL &&
           cluster_engine_serves(keyspace->engine, keyspace->level) &&
           cluster_engine_serves(keyspace->engine, keyspace->floor) &&
           !cluster_level_is_below(keyspace->level, keyspace->floor);
}

static bool reshard_is_valid(const struct cluster_keyspace *keyspace)
{
    if (keyspace->next_count == 0) {
        return keyspace->reshard == 0 && keyspace->next_prefixes.size == 0;
    }
    const struct cluster_keyspace next = placement_after_reshard(keyspace);
    return !placement_is_same(keyspace, &next) && keyspace->reshard > keyspace->created &&
           keyspace->reshard <= keyspace->changed && placement_fits(&next);
}

/* Checks the rules for a successor: the temporary keyspace whose shards replace those of a
 * leaderless keyspace in a reshard. Only a successor has no name. It must belong to a leaderless
 * keyspace that is being resharded, and have that reshard's new number of shards. */
static bool succession_is_valid(const struct cluster_map *map,
                                const struct cluster_keyspace *keyspace)
{
    if (keyspace->succeeds == KEYSPACE_NONE) {
        return name_is_in_use(&keyspace->name) && keyspace->sealed == 0;
    }
    const struct cluster_keyspace *other = cluster_map_keyspace(map, keyspace->succeeds);
    return !name_is_in_use(&keyspace->name) && keyspace->number == CLUSTER_NUMBER_NONE &&
           other != NULL && other->succeeds == KEYSPACE_NONE &&
           other->engine == CLUSTER_ENGINE_LEADERLESS && keyspace->engine == other->engine &&
           other->next_count == keyspace->shard_count && keyspace->sealed <= map->version;
}

static bool eviction_is_valid(const struct cluster_map *map,
                              const struct cluster_keyspace *keyspace)
{
    return keyspace->eviction == EVICTION_NONE ||
           (keyspace->eviction <= EVICTION_POLICY_MAX && keyspace->engine == CLUSTER_ENGINE_RAFT &&
            keyspace->quota > 0 && !keyspace->is_provisional &&
            map->cluster_version >= CLUSTER_VERSION_6);
}

static bool span_zones_is_valid(const struct cluster_map *map,
                                const struct cluster_keyspace *keyspace)
{
    return !keyspace->must_span_zones ||
           (keyspace->engine == CLUSTER_ENGINE_RAFT &&
            keyspace->replication <= CLUSTER_REPLICAS_MAX &&
            map->cluster_version >=
                (keyspace->is_provisional ? CLUSTER_VERSION_8 : CLUSTER_VERSION_7));
}

static bool replication_is_valid(const struct cluster_map *map,
                                 const struct cluster_keyspace *keyspace)
{
    const uint8_t factor = keyspace->replication;
    const uint8_t goal = keyspace->replication_goal;
    return factor > 0 &&
           (factor <= CLUSTER_REPLICAS_MAX || factor == CLUSTER_RF_ALL ||
            factor == CLUSTER_RF_GIVEN) &&
           (goal == 0 || (goal > factor && goal <= CLUSTER_REPLICAS_MAX &&
                          map->cluster_version >= CLUSTER_VERSION_8));
}

static bool keyspace_is_valid(const struct cluster_map *map, size_t at)
{
    const struct cluster_keyspace *keyspace = &map->keyspaces[at];
    return keyspace->id != KEYSPACE_NONE && keyspace->id < map->next_keyspace &&
           keyspace->created <= keyspace->changed && keyspace->changed <= map->version &&
           (keyspace->number <= CLUSTER_NUMBER_MAX || keyspace->number == CLUSTER_NUMBER_NONE) &&
           succession_is_valid(map, keyspace) && levels_are_valid(keyspace) &&
           replication_is_valid(map, keyspace) && keyspace->value_size_max > 0 &&
           keyspace->value_size_max <= VALUE_SIZE_MAX && placement_fits(keyspace) &&
           reshard_is_valid(keyspace) && eviction_is_valid(map, keyspace) &&
           (keyspace->order != CLUSTER_ORDER_SHARD || map->cluster_version >= CLUSTER_VERSION_8) &&
           keyspace->held <= (map->cluster_version >= CLUSTER_VERSION_8 ? keyspace->changed : 0) &&
           span_zones_is_valid(map, keyspace) && keyspace_is_new(map, at);
}

static bool members_are_valid(const struct cluster_map *map, const struct cluster_members *members)
{
    if (members->count > CLUSTER_REPLICAS_MAX) {
        return false;
    }
    for (size_t i = 0; i < members->count; i++) {
        if (cluster_map_node(map, members->nodes[i]) == NULL) {
            return false;
        }
        for (size_t j = 0; j < i; j++) {
            if (members->nodes[j] == members->nodes[i]) {
                return false;
            }
        }
    }
    return true;
}

/* The shard's first replicas must be distinct nodes that are or were members. */
static bool first_is_valid(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const struct cluster_members *first = &shard->first;
    if (first->count == 0 || first->count > CLUSTER_REPLICAS_MAX ||
        (shard->epoch == 1 && !cluster_members_same(first, &shard->replicas))) {
        return false;
    }
    for (size_t i = 0; i < first->count; i++) {
        if (first->nodes[i] == NODE_NONE || first->nodes[i] >= map->next_node) {
            return false;
        }
        for (size_t j = 0; j < i; j++) {
            if (first->nodes[j] == first->nodes[i]) {
                return false;
            }
        }
    }
    return true;
}

static bool shard_is_valid(const struct cluster_map *map, const struct cluster_shard *shard)
{
    return shard->epoch > 0 && cluster_shard_last_change(shard) <= map->version &&
           (shard->master == NODE_NONE || shard->master_changed > 0) && shard->replicas.count > 0 &&
           shard->target.count > 0 && members_are_valid(map, &shard->replicas) &&
           members_are_valid(map, &shard->target) && members_are_valid(map, &shard->abandoned) &&
           cluster_members_are_apart(map, &shard->replicas) &&
           cluster_members_are_apart(map, &shard->target) && first_is_valid(map, shard) &&
           shard->split.size <= CLUSTER_SPLIT_SIZE_MAX &&
           (!shard->spans_zones || zones_rule_is_required(map, shard));
}

static struct bytes split_of(const struct cluster_shard *shard)
{
    return bytes_of(shard->split.bytes, shard->split.size);
}

/* State per keyspace while its shards are visited in index order. */
struct row {
    const struct cluster_shard *last;
    const struct cluster_shard *highest; /* Ranges: the shard with the highest first key. */
};

static bool label_is_valid(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const uint16_t label = placement_label(&shard->split, shard->index);
    for (const struct cluster_shard *other = map->shards; other < shard; other++) {
        if (other->keyspace == shard->keyspace &&
            placement_label(&other->split, other->index) == label) {
            return false;
        }
    }
    return shard->split.size <= 1;
}

/* With placement by ranges, a shard's `split` is its first key. The first range begins with the
 * empty key, and no two ranges begin with the same key. Other placements leave `split` empty,
 * except that rendezvous hashing stores the shard's label there. Splits usually ascend; a split
 * that was later added in the middle is compared with all splits before it. */
static bool split_is_valid(const struct cluster_map *map,
                           const struct cluster_keyspace *keyspace,
                           const struct cluster_shard *shard,
                           struct row *row)
{
    if (keyspace->placement == CLUSTER_PLACEMENT_RENDEZVOUS) {
        return label_is_valid(map, shard);
    }
    if (keyspace->placement != CLUSTER_PLACEMENT_RANGES || row->last == NULL) {
        row->highest = shard;
        return shard->split.size == 0;
    }
    if (bytes_compare(split_of(row->highest), split_of(shard)) < 0) {
        row->highest = shard;
        return true;
    }
    for (const struct cluster_shard *other = map->shards; other < shard; other++) {
        if (other->keyspace == shard->keyspace && bytes_equal(split_of(other), split_of(shard))) {
            return false;
        }
    }
    return true;
}

/* Whether the shard's reshard progress (`is_giving`, `passed`) is consistent with its keyspace. */
static bool passing_is_valid(const struct cluster_keyspace *keyspace,
                             const struct cluster_shard *shard)
{
    const bool gives = keyspace->next_count > 0 && shard->index < keyspace->shard_count &&
                       keyspace->engine == CLUSTER_ENGINE_RAFT;
    if (keyspace->succeeds != KEYSPACE_NONE) {
        return !shard->is_giving && shard->passed >> shard->replicas.count == 0;
    }
    return shard->passed <= SLOT_COUNT && (gives || !shard->is_giving) &&
           (shard->is_giving || shard->passed == 0);
}

/* The shards of each keyspace are exactly those its description needs, each index once. */
static bool shards_are_valid(const struct cluster_map *map)
{
    struct row rows[CLUSTER_KEYSPACES_MAX] = {{0}};
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
        if (keyspace == NULL || !shard_is_valid(map, shard) || shard->group >= map->next_group ||
            shard->group < CLUSTER_GROUP_FIRST ||
            (i > 0 && map->shards[i - 1].group >= shard->group)) {
            return false;
        }
        struct row *row = &rows[keyspace - map->keyspaces];
        if (shard->index != (row->last == NULL ? 0 : row->last->index + 1) ||
            !split_is_valid(map, keyspace, shard, row) || !passing_is_valid(keyspace, shard)) {
            return false;
        }
        row->last = shard;
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (rows[i].last == NULL ||
            rows[i].last->index + 1u != cluster_keyspace_shards(&map->keyspaces[i])) {
            return false;
        }
    }
    return true;
}

static bool gone_is_valid(const struct cluster_map *map)
{
    uint64_t before = map->forgotten;
    for (size_t i = 0; i < map->gone_count; i++) {
        const struct cluster_gone *gone = &map->gone[i];
        /* Several items may be removed in one version. Removals up to version `forgotten` must have
         * been dropped from the list. */
        if (gone->changed < before || gone->changed <= map->forgotten ||
            gone->changed > map->version || gone->kind < CLUSTER_GONE_NODE ||
            gone->kind > CLUSTER_GONE_SHARD || !cluster_map_is_gone(map, gone->kind, gone->id)) {
            return false;
        }
        before = gone->changed;
    }
    return true;
}

static bool users_are_valid(const struct cluster_map *map)
{
    if (map->user_count > CLUSTER_USERS_MAX || map->users_changed > map->version) {
        return false;
    }
    for (size_t i = 1; i < map->user_count; i++) {
        if (bytes_compare(cluster_map_user_name(map, i - 1), cluster_map_user_name(map, i)) >= 0) {
            return false;
        }
    }
    return map->user_count == 0 || map->users_changed > 0;
}

static bool root_is_valid(const struct cluster_map *map)
{
    return map->root.group == CLUSTER_GROUP_ROOT && map->root.keyspace == KEYSPACE_NONE &&
           map->root.index == 0 && map->root.split.size == 0 && !map->root.is_giving &&
           map->root.passed == 0 && map->root.master_changed == 0 &&
           shard_is_valid(map, &map->root);
}

bool cluster_map_is_valid(const struct cluster_map *map)
{
    if (map->version == 0 || map->cluster_id == 0 || map->forgotten > map->version ||
        map->node_count == 0 || map->node_count > CLUSTER_NODES_MAX ||
        map->keyspace_count > CLUSTER_KEYSPACES_MAX || map->shard_count > CLUSTER_SHARDS_MAX ||
        map->gone_count > CLUSTER_GONE_MAX) {
        return false;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (!node_is_valid(map, i)) {
            return false;
        }
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (!keyspace_is_valid(map, i)) {
            return false;
        }
    }
    return root_is_valid(map) && shards_are_valid(map) && gone_is_valid(map) &&
           users_are_valid(map) && cluster_map_keyspace_by_number(map, 0) != NULL;
}
