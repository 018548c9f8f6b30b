/* Random commands about keyspaces, as an operator would issue them by the map of some node.
 *
 * The operator's runs (operator.h) and the steward of whole runs
 * (sim/workload/admin/admin_client.h) both draw from here. A command may be one that the map
 * refuses.
 */
#ifndef Q_SIM_OPERATOR_KEYSPACE_COMMANDS_H
#define Q_SIM_OPERATOR_KEYSPACE_COMMANDS_H

#include "base/prng.h"
#include "core/cluster/change/change.h"

/* `keyspace create`, without a number. */
void keyspace_draw_create(struct prng *prng,
                          const struct cluster_map *map,
                          enum cluster_engine engine,
                          uint16_t shard_count,
                          struct cluster_command *out_command);
/* `keyspace alter --rf`. */
void keyspace_draw_alter(struct prng *prng,
                         const struct cluster_map *map,
                         struct cluster_command *out_command);
/* `keyspace drop`. False when there is none to drop, or the drawn one has a number. */
bool keyspace_draw_drop(struct prng *prng,
                        const struct cluster_map *map,
                        struct cluster_command *out_command);
/* `reshard` to at most `shards_max` shards. The present number stands for `reshard --cancel`. */
void keyspace_draw_reshard(struct prng *prng,
                           const struct cluster_keyspace *keyspace,
                           uint16_t shards_max,
                           struct cluster_command *out_command);

#endif
