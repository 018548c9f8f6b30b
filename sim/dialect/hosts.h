/* Simulates the processes of a dialect run: what `quorate serve` does around a node and its front
 * end. A host is identified by its `place`, its position in the testnet. */
#ifndef Q_SIM_DIALECT_HOSTS_H
#define Q_SIM_DIALECT_HOSTS_H

#include "sim/dialect/testbed.h"

/* The options that the host's process starts with. tests/unit/sim/dialect/hosts_test.c compares
 * them with the server's. */
void hosts_configure(const struct testbed *bed, node_id place, struct node_options *out_options);
/* Installs and starts the founding nodes. */
void hosts_found(struct testbed *bed);
/* Installs and starts a host, unless it is installed or is NODE_NONE. Its command line names the
 * hosts in `listed`; without any, it waits for an invitation. */
void hosts_install(struct testbed *bed, node_id place, uint32_t listed);
/* Picks a host that is not in the map, installs it and returns it. Returns NODE_NONE if there is
 * none. */
node_id hosts_pick_spare(struct testbed *bed, const struct cluster_map *map, bool lists_members);
/* Starts the process, unless it runs or is not installed. */
void hosts_start(struct testbed *bed, node_id place);
/* Kills the process, if it runs. */
void hosts_crash(struct testbed *bed, node_id place, bool loses_power);

/* Returns the host's cluster map; NULL if the host is down or in no cluster. Borrowed until the
 * task blocks. */
const struct cluster_map *hosts_map(const struct testbed *bed, node_id place);
node_id hosts_place_of(const struct cluster_node *member);
uint32_t hosts_in_map(const struct cluster_map *map);
uint32_t hosts_of_members(const struct cluster_map *map, const struct cluster_members *members);
/* The members that are in the target of no leaderless shard, other than as guests. */
uint32_t hosts_without_shard(const struct cluster_map *map);
uint32_t hosts_installed(const struct testbed *bed);
/* Returns the hosts that run and have a cluster map. */
uint32_t hosts_in_cluster(const struct testbed *bed);

/* The testnet's `after_turn` hook. `context` is the testbed. */
uint64_t hosts_after_turn(void *context, node_id place);
/* Ends or restarts the processes whose last turn asked for it. */
void hosts_step(struct testbed *bed);

#endif
