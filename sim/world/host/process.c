#include "sim/world/host/process.h"

#include "sim/world/world.h"

node_id sim_first_cell(const struct world *world, node_id id)
{
    return world->options.has_cells ? (id - 1) % world->founder_count + 1 : id;
}

bool sim_has_cells(const struct world *world, node_id id)
{
    return world->options.has_cells && id <= world->founder_count &&
           id + world->founder_count <= world->options.node_count;
}

void sim_crash_process(struct host *host, bool power, uint64_t down_us)
{
    struct world *world = host->world;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (sim_first_cell(world, id) == sim_first_cell(world, host->id)) {
            host_crash(&world->hosts[id], power, down_us);
        }
    }
}

static void check_apart(struct world *world, group_id group, const node_id *voters, size_t count)
{
    for (size_t i = 1; i < count && world->options.has_cells; i++) {
        for (size_t j = 0; j < i; j++) {
            if (sim_first_cell(world, voters[i]) == sim_first_cell(world, voters[j])) {
                violation_report(
                    &world->violation, "cells",
                    "nodes %u and %u are cells of one process, and both vote in group %u",
                    voters[j], voters[i], group);
            }
        }
    }
}

void check_voters_apart(struct world *world, group_id group, const struct raft *raft)
{
    const struct raft_configuration *members = &raft->configuration;
    check_apart(world, group, members->voters, members->voter_count);
    check_apart(world, group, members->old_voters, members->old_voter_count);
}

void check_copies_apart(struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    for (size_t i = 0; i < map->shard_count && world->options.has_cells; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (cluster_shard_is_leaderless(map, shard)) {
            check_apart(world, shard->group, shard->replicas.nodes, shard->replicas.count);
            check_apart(world, shard->group, shard->target.nodes, shard->target.count);
        }
    }
}
