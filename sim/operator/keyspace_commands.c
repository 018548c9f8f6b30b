#include "sim/operator/keyspace_commands.h"

#include "base/check.h"
#include "base/err.h"

#include <stdio.h>

void keyspace_draw_create(struct prng *prng,
                          const struct cluster_map *map,
                          enum cluster_engine engine,
                          uint16_t shard_count,
                          struct cluster_command *out_command)
{
    const bool is_raft = engine == CLUSTER_ENGINE_RAFT;
    *out_command = (struct cluster_command){
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = map->version,
        .keyspace = {.number = CLUSTER_NUMBER_NONE,
                     .engine = engine,
                     .placement = CLUSTER_PLACEMENT_MOD,
                     .level = is_raft ? CLUSTER_LEVEL_LINEARIZABLE : CLUSTER_LEVEL_QUORUM,
                     .floor = is_raft ? CLUSTER_LEVEL_LOCAL : CLUSTER_LEVEL_ONE,
                     .replication = (uint8_t)prng_between(prng, 1, map->node_count),
                     .shard_count = shard_count,
                     .value_size_max = 1024}};
    char name[16];
    (void)snprintf(name, sizeof name, "k%u", map->next_keyspace);
    const int err = cluster_name_set(&out_command->keyspace.name, bytes_of_text(name));
    Q_CHECK(err == Q_OK);
}

void keyspace_draw_alter(struct prng *prng,
                         const struct cluster_map *map,
                         struct cluster_command *out_command)
{
    const struct cluster_keyspace *keyspace =
        &map->keyspaces[prng_below(prng, map->keyspace_count)];
    *out_command = (struct cluster_command){
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
    out_command->keyspace.replication = (uint8_t)prng_between(prng, 1, map->node_count);
    out_command->keyspace.replication_goal = 0;
}

bool keyspace_draw_drop(struct prng *prng,
                        const struct cluster_map *map,
                        struct cluster_command *out_command)
{
    if (map->keyspace_count < 2) {
        return false;
    }
    const struct cluster_keyspace *keyspace =
        &map->keyspaces[prng_between(prng, 1, map->keyspace_count - 1)];
    *out_command = (struct cluster_command){
        .kind = CLUSTER_COMMAND_DROP, .made_for = keyspace->changed, .keyspace = *keyspace};
    return keyspace->number == CLUSTER_NUMBER_NONE; /* Clients use numbered keyspaces. */
}

void keyspace_draw_reshard(struct prng *prng,
                           const struct cluster_keyspace *keyspace,
                           uint16_t shards_max,
                           struct cluster_command *out_command)
{
    const uint64_t most = keyspace->shard_count + 3u;
    *out_command = (struct cluster_command){
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
    out_command->keyspace.shard_count =
        (uint16_t)prng_between(prng, 1, most < shards_max ? most : shards_max);
}
