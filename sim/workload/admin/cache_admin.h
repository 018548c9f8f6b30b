/* The administration of the *cache*: a keyspace whose eviction policy and quota keep changing. It
 * exists in runs with the option `evicts`. */
#ifndef Q_SIM_WORKLOAD_ADMIN_CACHE_ADMIN_H
#define Q_SIM_WORKLOAD_ADMIN_CACHE_ADMIN_H

#include "base/prng.h"
#include "core/cluster/change/change.h"

/* SELECT creates no keyspace with so high a number. */
#define CACHE_DATABASE 20

struct host;
struct world;

struct cache_admin {
    struct prng prng;
    /* What was asked for so far, whether or not it took effect. */
    bool has_asked_allkeys;
    bool has_asked_volatile;
};

void cache_admin_init(struct world *world);
/* Returns the cache in that map; NULL = it has none. */
const struct cluster_keyspace *cache_admin_keyspace(const struct cluster_map *map);
/* In about half of the calls, draws a command for the admin client that creates, alters or reshards
 * the cache. */
bool cache_admin_draw(struct world *world,
                      const struct cluster_map *map,
                      struct cluster_command *out_command);
/* Whether the admin client is to follow a change with the next at once, so that some leaders act on
 * a map that is already outdated. */
bool cache_admin_hurries(struct world *world);
/* Makes one of the node's leaders, of any keyspace, propose to evict some of its keys regardless of
 * policies, TTLs and locks, and partly at wrong versions. The state machine alone must then protect
 * them. */
void cache_admin_propose_stray(struct host *host, struct prng *prng);
/* Likewise for every leader of the cache, which must exist. Each entry begins with `victims`
 * (db/machine/eviction.h). */
void cache_admin_propose_stray_after(struct world *world, struct bytes victims, struct prng *prng);

#endif
