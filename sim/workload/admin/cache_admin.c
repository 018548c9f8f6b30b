#include "sim/workload/admin/cache_admin.h"

#include "base/err.h"
#include "base/hash.h"
#include "db/machine/eviction.h"
#include "node/groups/groups.h"
#include "node/raft/replica.h"
#include "node/raft/shard_clock.h"
#include "sim/operator/keyspace_commands.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#define QUOTA_MIN         600
#define QUOTA_MAX         12000
#define CACHE_SHARDS_MAX  4
#define STRAY_VICTIMS_MAX 6

void cache_admin_init(struct world *world)
{
    prng_init(&world->cache_admin.prng,
              hash_bytes_seeded(bytes_of_text("cache admin"), world->options.seed));
}

const struct cluster_keyspace *cache_admin_keyspace(const struct cluster_map *map)
{
    return map->version > 0 ? cluster_map_keyspace_by_number(map, CACHE_DATABASE) : NULL;
}

/* ---- commands ---- */

/* A third of the runs have only `volatile-` policies, and a third only `allkeys-` ones, so that
 * clients can tell what must not happen. */
static void draw_policy(struct world *world, struct cluster_keyspace *keyspace)
{
    struct cache_admin *admin = &world->cache_admin;
    if (keyspace->eviction != EVICTION_NONE && prng_chance(&admin->prng, 1, 4)) {
        keyspace->eviction = EVICTION_NONE;
        keyspace->quota = 0;
        return;
    }
    const uint64_t kinds = hash_bytes_seeded(bytes_of_text("policies"), world->options.seed) % 3;
    keyspace->eviction = (enum eviction_policy)prng_between(
        &admin->prng, kinds == 0 ? EVICTION_VOLATILE_LRU : EVICTION_ALLKEYS_LRU,
        kinds == 1 ? EVICTION_ALLKEYS_RANDOM : EVICTION_POLICY_MAX);
    keyspace->quota = draw_log_uniform(&admin->prng, QUOTA_MIN, QUOTA_MAX);
    admin->has_asked_volatile |= eviction_policy_is_volatile(keyspace->eviction);
    admin->has_asked_allkeys |= !eviction_policy_is_volatile(keyspace->eviction);
}

static void draw_creation(struct world *world,
                          const struct cluster_map *map,
                          struct cluster_command *out)
{
    struct prng *prng = &world->cache_admin.prng;
    const uint16_t shards = (uint16_t)prng_between(prng, 1, 3);
    keyspace_draw_create(prng, map, CLUSTER_ENGINE_RAFT, shards, out);
    out->keyspace.number = CACHE_DATABASE;
    out->keyspace.value_size_max = VALUE_SIZE_DEFAULT;
    out->keyspace.replication = (uint8_t)(map->node_count < 3 ? map->node_count : 3);
    if (prng_chance(prng, 3, 4)) {
        out->keyspace.placement = CLUSTER_PLACEMENT_SLOTS;
    }
    if (prng_chance(prng, 1, 2)) {
        draw_policy(world, &out->keyspace);
    }
}

bool cache_admin_draw(struct world *world,
                      const struct cluster_map *map,
                      struct cluster_command *out_command)
{
    struct prng *prng = &world->cache_admin.prng;
    const struct cluster_keyspace *cache = cache_admin_keyspace(map);
    if (!world->options.evicts || (cache != NULL && prng_chance(prng, 1, 2))) {
        return false;
    }
    if (cache == NULL) {
        draw_creation(world, map, out_command);
    } else if (prng_chance(prng, 1, 3)) {
        keyspace_draw_reshard(prng, cache, CACHE_SHARDS_MAX, out_command);
    } else {
        *out_command = (struct cluster_command){
            .kind = CLUSTER_COMMAND_ALTER, .made_for = cache->changed, .keyspace = *cache};
        draw_policy(world, &out_command->keyspace);
    }
    return true;
}

bool cache_admin_hurries(struct world *world)
{
    return world->options.evicts && prng_chance(&world->cache_admin.prng, 2, 3);
}

/* ---- stray entries ---- */

static bool may_propose(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return replica->group != CLUSTER_GROUP_ROOT && raft->role == RAFT_LEADER &&
           raft->applied_index >= raft->term_start_index && raft->transfer_target == NODE_NONE &&
           replica_is_usable(replica);
}

static void draw_victims(struct host *host, group_id group, struct prng *prng, struct buf *victims)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_at_place(&from, group, prng_below(prng, KEY_PLACE_END));
    storage_key_space(&to, group, SPACE_ELEMENT);
    const struct engine_ops *ops = host->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(host->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    for (size_t i = 0; i < STRAY_VICTIMS_MAX && ops->iterator_next(iterator); i++) {
        uint64_t place = 0;
        struct bytes key;
        struct eviction_candidate candidate;
        if (storage_key_split(ops->iterator_key(iterator), &place, &key) &&
            eviction_candidate_parse(key, ops->iterator_value(iterator), &candidate)) {
            const hlc_time version = candidate.version - prng_below(prng, 2);
            eviction_victim_append(victims, (struct eviction_victim){key, version});
        }
    }
    ops->iterator_free(iterator);
}

static bool is_serving(const struct host *host)
{
    const char *error = NULL;
    return host_has_booted(host) && !host_is_paused(host) && host->stop.stage == STOP_NONE &&
           node_health(host->node->ctx, &error) == Q_OK && host_group_count(host) > 0;
}

/* `first` is a list of victims that come before the drawn ones. */
static void propose_stray(struct host *host,
                          struct replica *replica,
                          struct bytes first,
                          struct prng *prng)
{
    if (!may_propose(replica)) {
        return;
    }
    struct buf victims = {0};
    buf_append(&victims, first);
    draw_victims(host, replica->group, prng, &victims);
    const struct bytes list = buf_bytes(&victims);
    const struct request request = {.op = OP_EVICT, .args = &list, .arg_count = 1};
    if (list.size > 0 && shard_clock_propose(replica, &request)) {
        world_trace(host->world, "node %u%s: proposes a stray eviction", host->id,
                    host->world->group_names[replica->group]);
        replica_touch(replica);
        host_touch(host);
    }
    buf_deinit(&victims);
}

void cache_admin_propose_stray(struct host *host, struct prng *prng)
{
    if (is_serving(host)) {
        const size_t at = prng_below(prng, host_group_count(host));
        propose_stray(host, groups_replica_at(host->node->groups, at), (struct bytes){0}, prng);
    }
}

void cache_admin_propose_stray_after(struct world *world, struct bytes victims, struct prng *prng)
{
    const struct cluster_map *map = world->maps.map;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        for (size_t i = 0; is_serving(host) && i < host_group_count(host); i++) {
            struct replica *replica = groups_replica_at(host->node->groups, i);
            const struct cluster_shard *shard = cluster_map_shard(map, replica->group);
            if (shard != NULL && shard->keyspace == cache_admin_keyspace(map)->id) {
                propose_stray(host, replica, victims, prng);
            }
        }
    }
}
