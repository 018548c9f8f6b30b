/* The eviction policies of a Raft keyspace, under the names that Redis gives them.
 *
 * Pure.
 */
#ifndef Q_CORE_CLUSTER_EVICTION_POLICY_H
#define Q_CORE_CLUSTER_EVICTION_POLICY_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

/* These values are stored in the cluster map and in the logs of shards. */
enum eviction_policy {
    EVICTION_NONE = 0,
    EVICTION_ALLKEYS_LRU = 1,
    EVICTION_ALLKEYS_LFU = 2,
    EVICTION_ALLKEYS_RANDOM = 3,
    EVICTION_VOLATILE_LRU = 4,
    EVICTION_VOLATILE_LFU = 5,
    EVICTION_VOLATILE_RANDOM = 6,
    EVICTION_VOLATILE_TTL = 7
};
#define EVICTION_POLICY_MAX EVICTION_VOLATILE_TTL

/* Returns a name such as "allkeys-lru"; "noeviction" for EVICTION_NONE. */
const char *eviction_policy_name(enum eviction_policy policy);
/* Ignores case. False if no policy has that name. */
bool eviction_policy_parse(struct bytes name, enum eviction_policy *out_policy);

/* Whether the policy may evict only keys that have a TTL. */
static inline bool eviction_policy_is_volatile(enum eviction_policy policy)
{
    return policy >= EVICTION_VOLATILE_LRU;
}

/* Whether the policy may evict a key that expires at `own_expires_ms`; 0 = never. */
static inline bool eviction_policy_covers(enum eviction_policy policy, uint64_t own_expires_ms)
{
    return own_expires_ms != 0 || !eviction_policy_is_volatile(policy);
}

#endif
