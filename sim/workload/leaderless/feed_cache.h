/* A simulated cache of the causal clients' keys that is invalidated only by the change feed of
 * their leaderless keyspace. It reads the feed from random nodes during the faults.
 *
 * The check: whenever the cache has read all changes of the replica that serves the feed, a key for
 * which no change was reported must be unchanged on that replica, unless the feed reported missed
 * changes.
 */
#ifndef Q_SIM_WORKLOAD_LEADERLESS_FEED_CACHE_H
#define Q_SIM_WORKLOAD_LEADERLESS_FEED_CACHE_H

#include "front/watch/feed.h"
#include "sim/workload/leaderless/causal_client.h"

struct cached_key {
    bool is_valid;
    uint64_t hash; /* Hash of the key's visible value. */
};

struct feed_cache {
    struct world *world;
    struct prng prng; /* Separate generator: other clients' draws do not depend on it. */
    struct feed feed;
    enum { FEED_CACHE_IDLE, FEED_CACHE_READING, FEED_CACHE_HAS_READ } state;
    struct buf position; /* Owned. Feed position; empty = not started. */
    struct cached_key keys[CAUSAL_CLIENT_CLOSED];
};

void feed_cache_init(struct feed_cache *cache, struct world *world);
void feed_cache_deinit(struct feed_cache *cache);
/* Handler of EVENT_CACHE. */
void feed_cache_wake(struct feed_cache *cache);

#endif
