/* A reshard's plan, for tests with one source and one target. */
#ifndef Q_TESTS_UNIT_DB_MACHINE_RESHARD_PLAN_H
#define Q_TESTS_UNIT_DB_MACHINE_RESHARD_PLAN_H

#include "core/cluster/change/change.h"
#include "harness/cluster_maps.h"
#include "unit/db/bench.h"

#define GIVER 0
#define TAKER 2 /* Not there before. */

/* Of a keyspace that goes from two shards to four. */
static inline struct buf make_plan(void)
{
    static struct cluster_map map;
    struct cluster_answer answer;
    struct buf plan = {0};
    maps_init(&map, 3, 0, 2, 3);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = cluster_map_keyspace(&map, 1)->changed,
                                      .keyspace = *cluster_map_keyspace(&map, 1)};
    command.keyspace.shard_count = 4;
    REQUIRE(cluster_map_apply(&map, &command, &answer) == Q_OK);
    migration_plan(&plan, &map, cluster_map_keyspace(&map, 1));
    return plan;
}

/* A key that goes from the one to the other. */
static inline struct bytes find_key(struct bytes plan, char *memory, size_t size)
{
    struct migration_tables *tables = migration_tables_take(NULL, plan);
    struct bytes key = {0};
    for (uint32_t i = 0; key.size == 0; i++) {
        (void)snprintf(memory, size, "key%u", i);
        const struct bytes tried = T(memory);
        if (placement_index_of_key(&tables->before, tried) == GIVER &&
            placement_index_of_key(&tables->after, tried) == TAKER) {
            key = tried;
        }
    }
    migration_tables_release(tables);
    return key;
}

#endif
