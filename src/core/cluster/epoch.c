/* Rebuilds the cluster map in a new epoch after group 0 has lost a majority of its disks (epoch.h).
 * A nonce is the random id of a node's data directory. */
#include "core/cluster/epoch.h"

#include "base/check.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/processes.h"

_Static_assert(CLUSTER_KEYSPACES_MAX <= 64, "a set of keyspaces is a uint64_t");

uint64_t cluster_lost_nonce(node_id id)
{
    /* Tagged nonces (version.h) have a different prefix. A random nonce of cluster version 1
     * collides with probability 2^-64. */
    return UINT64_C(0x4c6f737400000000) | id;
}

bool cluster_node_is_lost(const struct cluster_node *node)
{
    return node != NULL && node->nonce == cluster_lost_nonce(node->id);
}

bool cluster_node_has_directory(const struct cluster_node *node)
{
    return node != NULL && node->nonce != cluster_vacant_nonce(node->id) &&
           !cluster_node_is_lost(node);
}

node_id cluster_node_left_with(const struct cluster_map *map, uint64_t nonce)
{
    for (size_t i = 0; i < map->gone_count; i++) {
        if (map->gone[i].kind == CLUSTER_GONE_NODE && map->gone[i].nonce == nonce) {
            return map->gone[i].id;
        }
    }
    return NODE_NONE;
}

/* ---- sets of nodes ---- */

bool node_set_has(const struct node_set *set, node_id id)
{
    for (size_t i = 0; i < set->count; i++) {
        if (set->ids[i] == id) {
            return true;
        }
    }
    return false;
}

bool node_set_add(struct node_set *set, node_id id)
{
    if (node_set_has(set, id)) {
        return false;
    }
    Q_CHECK(set->count < CLUSTER_NODES_MAX);
    set->ids[set->count++] = id;
    return true;
}

void node_set_write(struct writer *w, const struct node_set *set)
{
    write_u8(w, (uint8_t)set->count);
    for (size_t i = 0; i < set->count; i++) {
        write_u32(w, set->ids[i]);
    }
}

void node_set_read(struct reader *r, struct node_set *out_set)
{
    const size_t count = read_u8(r);
    out_set->count = 0;
    r->failed = r->failed || count > CLUSTER_NODES_MAX;
    for (size_t i = 0; i < count && !r->failed; i++) {
        const node_id id = read_u32(r);
        r->failed = r->failed || id == NODE_NONE || !node_set_add(out_set, id);
    }
}

/* ---- survivors ---- */

static size_t count_lost(const struct cluster_members *members, const struct node_set *lost)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += node_set_has(lost, members->nodes[i]);
    }
    return count;
}

bool cluster_shard_lacks_quorum(const struct cluster_shard *shard, const struct node_set *lost)
{
    return 2 * count_lost(&shard->replicas, lost) >= shard->replicas.count ||
           2 * count_lost(&shard->target, lost) >= shard->target.count;
}

uint64_t cluster_keyspace_bit(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    Q_CHECK(keyspace != NULL);
    return UINT64_C(1) << (keyspace - map->keyspaces);
}

bool cluster_shard_is_renewable(const struct cluster_map *map,
                                const struct cluster_shard *shard,
                                uint64_t with_data)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    return keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT &&
           keyspace->next_count == 0 && (with_data & cluster_keyspace_bit(map, shard)) == 0;
}

static bool node_stays(const struct cluster_node *node, const struct node_set *lost)
{
    return node->state != CLUSTER_NODE_REMOVING && !node_set_has(lost, node->id);
}

node_id cluster_rebuilder(const struct cluster_map *map, const struct node_set *lost)
{
    for (size_t i = 0; i < map->node_count; i++) {
        if (node_stays(&map->nodes[i], lost)) {
            return map->nodes[i].id;
        }
    }
    return NODE_NONE;
}

/* ---- two histories ---- */

/* Of a member or a former one. 0 if it has no directory, or the map does not remember it. */
static uint64_t directory_of(const struct cluster_map *map, node_id id)
{
    const struct cluster_node *member = cluster_map_node(map, id);
    uint64_t nonce = member != NULL ? member->nonce : 0;
    for (size_t i = 0; i < map->gone_count && member == NULL; i++) {
        if (map->gone[i].kind == CLUSTER_GONE_NODE && map->gone[i].id == id) {
            nonce = map->gone[i].nonce;
        }
    }
    return nonce == cluster_lost_nonce(id) || nonce == cluster_vacant_nonce(id) ? 0 : nonce;
}

/* Whether `other` gives the id of a member of `map` to another directory. */
static bool reuses_id(const struct cluster_map *map, const struct cluster_map *other)
{
    for (size_t i = 0; i < map->node_count; i++) {
        const uint64_t own = directory_of(map, map->nodes[i].id);
        const uint64_t theirs = directory_of(other, map->nodes[i].id);
        if (own != 0 && theirs != 0 && own != theirs) {
            return true;
        }
    }
    return false;
}

bool cluster_maps_have_diverged(const struct cluster_map *a, const struct cluster_map *b)
{
    const struct cluster_map *older = a->version <= b->version ? a : b;
    const struct cluster_map *newer = older == a ? b : a;
    bool revives_node = false;
    for (size_t i = 0; i < newer->node_count; i++) {
        const node_id id = newer->nodes[i].id;
        const uint64_t nonce = directory_of(newer, id);
        if (nonce != 0 && cluster_map_node_by_nonce(older, nonce) != NULL) {
            return false;
        }
        revives_node = revives_node || cluster_map_is_gone(older, CLUSTER_GONE_NODE, id);
    }
    return revives_node || newer->next_node < older->next_node || reuses_id(a, b) ||
           reuses_id(b, a);
}

/* ---- the next epoch ---- */

uint64_t cluster_next_epoch(const struct cluster_map *map, const struct node_set *lost)
{
    const struct cluster_node *rebuilder = cluster_map_node(map, cluster_rebuilder(map, lost));
    Q_CHECK(rebuilder != NULL);
    return cluster_epoch_of(map->version) + 1 + (uint64_t)(rebuilder - map->nodes);
}

/* Chooses the voters of group 0 among the survivors. The rebuild may also place new shard groups on
 * these nodes, so a voter in the joining state is changed to the normal state. */
static struct cluster_members choose_voters(struct cluster_map *map, const struct node_set *lost)
{
    struct cluster_members voters = {0};
    for (size_t i = 0; i < map->node_count && voters.count < CLUSTER_REPLICAS_MAX; i++) {
        const struct cluster_node *node = &map->nodes[i];
        if (node_stays(node, lost) && !cluster_members_have_process(map, &voters, node->id)) {
            voters.nodes[voters.count++] = node->id;
        }
    }
    struct cluster_members chosen = {.count = (uint8_t)cluster_voters_wanted(voters.count)};
    for (size_t i = 0; i < chosen.count; i++) {
        struct cluster_node *node = map_edit_node(map, voters.nodes[i]);
        chosen.nodes[i] = node->id;
        if (node->state == CLUSTER_NODE_JOINING) {
            node->state = CLUSTER_NODE_NORMAL;
            node->changed = map->version;
        }
    }
    return chosen;
}

static void begin_group(struct cluster_shard *shard,
                        const struct cluster_members *members,
                        uint64_t version)
{
    shard->replicas = *members;
    shard->target = *members;
    shard->first = *members;
    shard->abandoned = (struct cluster_members){0};
    shard->spans_zones = false;
    shard->changed = version;
}

/* The renewable keyspaces that have a lost replica. */
static uint64_t keyspaces_to_renew(const struct cluster_map *map,
                                   const struct node_set *lost,
                                   uint64_t with_data)
{
    uint64_t keyspaces = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        const size_t count = count_lost(&shard->replicas, lost) + count_lost(&shard->target, lost) +
                             count_lost(&shard->abandoned, lost);
        if (count > 0 && cluster_shard_is_renewable(map, shard, with_data)) {
            keyspaces |= cluster_keyspace_bit(map, shard);
        }
    }
    return keyspaces;
}

/* Gives new groups to all shards of the given keyspaces, in index order, because group ids must
 * ascend with the index. */
static void renew_groups(struct cluster_map *map, uint64_t keyspaces)
{
    const group_id first_new = map->next_group;
    size_t at = 0;
    while (at < map->shard_count && map->shards[at].group < first_new) {
        struct cluster_shard shard = map->shards[at];
        if ((keyspaces & cluster_keyspace_bit(map, &shard)) == 0) {
            at++;
            continue;
        }
        map_edit_remove(map, CLUSTER_GONE_SHARD, shard.group);
        shard.group = map->next_group++;
        shard.epoch = 1;
        begin_group(&shard, &map->root.replicas, map->version);
        const bool is_put = map_edit_put_shard(map, &shard);
        Q_CHECK(is_put);
    }
}

void cluster_map_rebuild(struct cluster_map *map, const struct node_set *lost, uint64_t with_data)
{
    const uint64_t epoch = cluster_next_epoch(map, lost);
    Q_CHECK(epoch <= CLUSTER_EPOCH_MAX);
    map->version = epoch << CLUSTER_EPOCH_SHIFT;
    /* A map of an earlier epoch may have diverged from this one. Raising `forgotten` makes a node
     * with such a map get the whole map, never a delta. */
    map_edit_forget(map, map->version);
    map->forgotten = map->version;
    for (size_t i = 0; i < map->node_count; i++) {
        struct cluster_node *node = &map->nodes[i];
        if (node_set_has(lost, node->id)) {
            if (cluster_node_may_have_writes(map, node->id)) {
                cluster_map_await(map, node->id); /* A silent node's disk may be intact. */
            }
            node->nonce = cluster_lost_nonce(node->id);
            node->changed = map->version;
        }
    }
    const struct cluster_members voters = choose_voters(map, lost);
    begin_group(&map->root, &voters, map->version);
    map->root.epoch++;
    renew_groups(map, keyspaces_to_renew(map, lost, with_data));
    const bool is_valid = cluster_map_is_valid(map);
    Q_CHECK(is_valid);
}
