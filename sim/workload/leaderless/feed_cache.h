/* A cache of the rovers' keys that is kept right by the feed of their leaderless keyspace alone,
 * under faults, now by way of this node and then of that one.
 *
 * What is judged: whenever it has read all that its source has to tell, a key of which it was told
 * nothing is there what it was the last time, unless the feed has said that something was missed.
 */
#ifndef Q_SIM_WORKLOAD_LEADERLESS_FEED_CACHE_H
#define Q_SIM_WORKLOAD_LEADERLESS_FEED_CACHE_H

#include "front/watch/feed.h"
#include "sim/workload/leaderless/causal_client.h"

struct cached_key {
    bool is_valid;
    uint64_t hash; /* Of what reads find. */
};

struct feed_cache {
    struct world *world;
    struct prng prng; /* Its own, so that others draw what they would without it. */
    struct feed feed;
    enum { FEED_CACHE_IDLE, FEED_CACHE_READING, FEED_CACHE_HAS_READ } state;
    struct buf position; /* Owned; empty = it has not begun. */
    struct cached_key keys[CAUSAL_CLIENT_CLOSED];
};

void feed_cache_init(struct feed_cache *cache, struct world *world);
void feed_cache_deinit(struct feed_cache *cache);
/* EVENT_CACHE. */
void feed_cache_wake(struct feed_cache *cache);

#endif
