/* Draws random keyspace commands, as an operator would issue them based on some node's cluster map.
 *
 * Both the operator's runs (operator.h) and the admin client of ordinary runs
 * (sim/workload/admin/admin_client.h) use these. The cluster may refuse a drawn command.
 */
#ifndef Q_SIM_OPERATOR_KEYSPACE_COMMANDS_H
#define Q_SIM_OPERATOR_KEYSPACE_COMMANDS_H

#include "base/prng.h"
#include "core/cluster/change/change.h"

/* Draws `keyspace create`, without a database number. */
void keyspace_draw_create(struct prng *prng,
                          const struct cluster_map *map,
                          enum cluster_engine engine,
                          uint16_t shard_count,
                          struct cluster_command *out_command);
/* `keyspace alter --rf`. */
void keyspace_draw_alter(struct prng *prng,
                         const struct cluster_map *map,
                         struct cluster_command *out_command);
/* Draws `keyspace drop`. Returns false if there is no keyspace to drop, or the drawn one has a
 * database number. */
bool keyspace_draw_drop(struct prng *prng,
                        const struct cluster_map *map,
                        struct cluster_command *out_command);
/* Draws `reshard` to at most `shards_max` shards. The current shard count stands for `reshard
 * --cancel`. */
void keyspace_draw_reshard(struct prng *prng,
                           const struct cluster_keyspace *keyspace,
                           uint16_t shards_max,
                           struct cluster_command *out_command);

#endif
