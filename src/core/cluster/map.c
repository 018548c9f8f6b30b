#include "core/cluster/map.h"

#include "base/array.h"
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/processes.h"
#include "core/cluster/slot.h"

void cluster_map_copy(struct cluster_map *to, const struct cluster_map *from)
{
    Q_CHECK(from->node_count <= CLUSTER_NODES_MAX && from->shard_count <= CLUSTER_SHARDS_MAX);
    Q_CHECK(from->keyspace_count <= CLUSTER_KEYSPACES_MAX && from->gone_count <= CLUSTER_GONE_MAX);
    Q_CHECK(from->user_count <= CLUSTER_USERS_MAX);
    if (to == from) {
        return;
    }
    memcpy(to, from, offsetof(struct cluster_map, keyspaces));
    memcpy(to->keyspaces, from->keyspaces, from->keyspace_count * sizeof from->keyspaces[0]);
    memcpy(to->gone, from->gone, from->gone_count * sizeof from->gone[0]);
    memcpy(to->nodes, from->nodes, from->node_count * sizeof from->nodes[0]);
    memcpy(to->shards, from->shards, from->shard_count * sizeof from->shards[0]);
    memcpy(to->users.ends, from->users.ends, from->user_count * sizeof from->users.ends[0]);
    memcpy(to->users.records, from->users.records,
           cluster_map_user_records(from, 0, from->user_count).size);
}

/* --- Lookups ---------------------------------------------------------------------------------- */

const struct cluster_node *cluster_map_node(const struct cluster_map *map, node_id id)
{
    const size_t at = LOWER_BOUND(i, map->node_count, map->nodes[i].id < id);
    return at < map->node_count && map->nodes[at].id == id ? &map->nodes[at] : NULL;
}

const struct cluster_node *cluster_map_node_by_nonce(const struct cluster_map *map, uint64_t nonce)
{
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].nonce == nonce) {
            return &map->nodes[i];
        }
    }
    return NULL;
}

const struct cluster_node *cluster_map_node_by_peer(const struct cluster_map *map,
                                                    struct bytes address)
{
    /* From the end: a node that replaces another at the same address has the larger id. */
    for (size_t i = map->node_count; i > 0; i--) {
        if (bytes_equal(cluster_address_bytes(&map->nodes[i - 1].peer), address)) {
            return &map->nodes[i - 1];
        }
    }
    return NULL;
}

const struct cluster_keyspace *cluster_map_keyspace(const struct cluster_map *map, keyspace_id id)
{
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].id == id) {
            return &map->keyspaces[i];
        }
    }
    return NULL;
}

const struct cluster_keyspace *cluster_map_keyspace_by_number(const struct cluster_map *map,
                                                              uint16_t number)
{
    for (size_t i = 0; i < map->keyspace_count && number != CLUSTER_NUMBER_NONE; i++) {
        if (map->keyspaces[i].number == number) {
            return &map->keyspaces[i];
        }
    }
    return NULL;
}

const struct cluster_keyspace *cluster_map_keyspace_by_name(const struct cluster_map *map,
                                                            struct bytes name)
{
    for (size_t i = 0; i < map->keyspace_count && name.size > 0; i++) {
        if (bytes_equal(cluster_name_bytes(&map->keyspaces[i].name), name)) {
            return &map->keyspaces[i];
        }
    }
    return NULL;
}

const struct cluster_keyspace *cluster_map_successor(const struct cluster_map *map, keyspace_id id)
{
    for (size_t i = 0; i < map->keyspace_count && id != KEYSPACE_NONE; i++) {
        if (map->keyspaces[i].succeeds == id) {
            return &map->keyspaces[i];
        }
    }
    return NULL;
}

const struct cluster_shard *cluster_map_shard(const struct cluster_map *map, group_id group)
{
    if (group == CLUSTER_GROUP_ROOT) {
        return map->version == 0 ? NULL : &map->root;
    }
    /* Fast path: until a shard is removed, the id gives the index. */
    if (group <= map->shard_count && map->shards[group - 1].group == group) {
        return &map->shards[group - 1];
    }
    const size_t at = LOWER_BOUND(i, map->shard_count, map->shards[i].group < group);
    return at < map->shard_count && map->shards[at].group == group ? &map->shards[at] : NULL;
}

const struct cluster_listener *cluster_node_listener(const struct cluster_node *node,
                                                     struct bytes name)
{
    for (size_t i = 0; i < node->listener_count; i++) {
        if (bytes_equal(cluster_name_bytes(&node->listeners[i].name), name)) {
            return &node->listeners[i];
        }
    }
    return NULL;
}

bool cluster_map_is_gone(const struct cluster_map *map, enum cluster_gone_kind kind, uint32_t id)
{
    switch (kind) {
    case CLUSTER_GONE_NODE:
        return id != NODE_NONE && id < map->next_node && cluster_map_node(map, id) == NULL;
    case CLUSTER_GONE_KEYSPACE:
        return id != KEYSPACE_NONE && id < map->next_keyspace &&
               cluster_map_keyspace(map, id) == NULL;
    case CLUSTER_GONE_SHARD:
        return id >= CLUSTER_GROUP_FIRST && id < map->next_group &&
               cluster_map_shard(map, id) == NULL;
    }
    return false;
}

bool cluster_shard_names(const struct cluster_shard *shard, node_id id)
{
    return cluster_members_have(&shard->replicas, id) || cluster_members_have(&shard->target, id) ||
           cluster_members_have(&shard->abandoned, id);
}

size_t cluster_map_node_load(const struct cluster_map *map, node_id id)
{
    size_t load = cluster_shard_names(&map->root, id) ? 1 : 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        load += cluster_shard_names(&map->shards[i], id);
    }
    return load;
}

size_t cluster_map_normal_count(const struct cluster_map *map)
{
    bool is_normal[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < map->node_count; i++) {
        is_normal[i] = map->nodes[i].state == CLUSTER_NODE_NORMAL;
    }
    return cluster_count_processes(map, is_normal);
}

size_t cluster_keyspace_shards(const struct cluster_keyspace *keyspace)
{
    const bool grows =
        keyspace->next_count > keyspace->shard_count && keyspace->engine == CLUSTER_ENGINE_RAFT;
    return grows ? keyspace->next_count : keyspace->shard_count;
}

bool cluster_reshard_has_begun(const struct cluster_map *map,
                               const struct cluster_keyspace *keyspace)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id && map->shards[i].is_giving) {
            return true;
        }
    }
    return false;
}

/* Percentage of the replicas of the keyspace's successor that are filled. */
static uint32_t filled_percent(const struct cluster_map *map, keyspace_id id)
{
    const struct cluster_keyspace *successor = cluster_map_successor(map, id);
    uint32_t filled = 0;
    uint32_t of = 0;
    for (size_t i = 0; successor != NULL && i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == successor->id) {
            for (size_t k = 0; k < shard->replicas.count; k++) {
                filled += shard->passed >> k & 1;
            }
            of += shard->replicas.count;
        }
    }
    return of > 0 ? filled * 100 / of : 0;
}

uint32_t cluster_reshard_percent(const struct cluster_map *map,
                                 const struct cluster_keyspace *keyspace)
{
    if (keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        return filled_percent(map, keyspace->id);
    }
    uint64_t passed = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        passed += map->shards[i].keyspace == keyspace->id ? map->shards[i].passed : 0;
    }
    return (uint32_t)(passed * 100 / SLOT_COUNT / keyspace->shard_count);
}

static size_t most_replicas(const struct cluster_map *map, keyspace_id keyspace)
{
    size_t most = 1;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == keyspace && shard->target.count > most) {
            most = shard->target.count;
        }
    }
    return most;
}

size_t cluster_map_replication(const struct cluster_map *map, const struct cluster_keyspace *of)
{
    if (of->replication == CLUSTER_RF_GIVEN) {
        return most_replicas(map, of->id);
    }
    if (of->replication != CLUSTER_RF_ALL) {
        return of->replication;
    }
    const size_t normal = cluster_map_normal_count(map);
    if (normal == 0) {
        return 1;
    }
    return normal < CLUSTER_REPLICAS_MAX ? normal : CLUSTER_REPLICAS_MAX;
}

size_t cluster_voters_wanted(size_t nodes)
{
    if (nodes < 3) {
        return 1;
    }
    return nodes < 5 ? 3 : 5;
}

bool cluster_members_have(const struct cluster_members *members, node_id node)
{
    for (size_t i = 0; i < members->count; i++) {
        if (members->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

bool cluster_members_same(const struct cluster_members *a, const struct cluster_members *b)
{
    if (a->count != b->count) {
        return false;
    }
    for (size_t i = 0; i < a->count; i++) {
        if (!cluster_members_have(b, a->nodes[i])) {
            return false;
        }
    }
    return true;
}

struct cluster_members cluster_shard_members(const struct cluster_shard *shard)
{
    struct cluster_members members = {0};
    for (size_t i = 0; i < shard->target.count; i++) {
        if (!cluster_members_have(&shard->guests, shard->target.nodes[i])) {
            members.nodes[members.count++] = shard->target.nodes[i];
        }
    }
    return members.count > 0 ? members : shard->target;
}

bool cluster_shard_has_guest(const struct cluster_shard *shard, node_id id)
{
    if (!cluster_members_have(&shard->guests, id)) {
        return false;
    }
    const struct cluster_members members = cluster_shard_members(shard);
    return !cluster_members_have(&members, id);
}

bool cluster_shard_is_moving(const struct cluster_shard *shard)
{
    return shard->abandoned.count > 0 || !cluster_members_same(&shard->replicas, &shard->target);
}

bool cluster_shard_is_leaderless(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    return keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_LEADERLESS;
}

/* --- Names ------------------------------------------------------------------------------------ */

static bool is_name_byte(uint8_t byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
           (byte >= '0' && byte <= '9') || byte == '.' || byte == '_' || byte == '-';
}

int cluster_name_set(struct cluster_name *name, struct bytes text)
{
    if (text.size >= sizeof name->text ||
        (text.size > 0 && (text.data[0] == '.' || text.data[0] == '-'))) {
        return Q_EINVAL;
    }
    for (size_t i = 0; i < text.size; i++) {
        if (!is_name_byte(text.data[i])) {
            return Q_EINVAL;
        }
    }
    memset(name->text, 0, sizeof name->text);
    if (text.size > 0) {
        memcpy(name->text, text.data, text.size);
    }
    return Q_OK;
}

struct bytes cluster_name_bytes(const struct cluster_name *name)
{
    const char *end = memchr(name->text, '\0', sizeof name->text);
    Q_CHECK(end != NULL);
    return bytes_of(name->text, (size_t)(end - name->text));
}

const char *cluster_node_state_text(enum cluster_node_state state)
{
    switch (state) {
    case CLUSTER_NODE_JOINING: return "joining";
    case CLUSTER_NODE_NORMAL: return "normal";
    case CLUSTER_NODE_DRAINING: return "draining";
    case CLUSTER_NODE_REMOVING: return "removing";
    case CLUSTER_NODE_LEFT: return "left";
    }
    return "unknown";
}
