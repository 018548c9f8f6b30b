/* Group 0 in a world of nodes: who leads it, and the map it has. */
#ifndef Q_TESTS_HARNESS_ROOT_WORLD_H
#define Q_TESTS_HARNESS_ROOT_WORLD_H

#include "harness/node_world.h"
#include "node/router/map/map_change.h"

/* Starts the world's nodes, of which the options are set, and runs until group 0 has its map. */
void root_open(struct world *world);
/* world_start of a node that has peers: it and they are connected, and it says where clients reach
 * it. */
void root_start(struct world *world, node_id id);
/* The leader of group 0 with the highest term among those up; NODE_NONE when there is none. */
node_id root_leader(const struct world *world);
/* world_step. */
void root_step(struct world *world);
void root_run_for(struct world *world, uint64_t ms);
/* The map that group 0 has, as its most advanced replica knows it. */
const struct cluster_map *root_map(const struct world *world);

/* A change and what came of it. */
struct asked_change {
    struct map_change change;
    int count; /* Of answers: never more than one. */
};
void root_ask(struct world *world,
              node_id at,
              struct asked_change *asked,
              const struct cluster_command *command,
              uint32_t timeout_ms);
/* Steps until the answer is there; one that does not come in 20 s fails the case. */
int root_wait(struct world *world, const struct asked_change *asked);
/* Both of the above. */
int root_change(struct world *world, node_id at, const struct cluster_command *command);
/* The command that gives a group a target, made for the newest map. */
struct cluster_command root_target(const struct world *world,
                                   group_id group,
                                   const node_id *nodes,
                                   uint8_t count);

#endif
