/* Reports the router's notable keys to an operator. All bytes are borrowed until the next event or
 * turn. */
#ifndef Q_NODE_ROUTER_KEY_STATS_TOP_KEYS_H
#define Q_NODE_ROUTER_KEY_STATS_TOP_KEYS_H

#include "base/bytes.h"
#include "core/cluster/map.h"
#include "node/parts.h"

#define TOP_KEYS_MAX 32

struct ranked_key {
    keyspace_id keyspace;
    struct bytes key;
    uint64_t amount;
    const char *type; /* The data type of a large key; else NULL. */
};

/* Keys sorted by amount, the highest first. */
struct key_ranking {
    struct ranked_key keys[TOP_KEYS_MAX];
    size_t count;
    uint64_t window_ms; /* The period that the counts cover. */
};

struct top_keys {
    struct key_ranking busiest;   /* By estimated requests of this node's clients. */
    struct key_ranking contended; /* By conflicts. */
    struct key_ranking largest;   /* By bytes, in the replicas on this node. */
    uint32_t scanned_percent; /* Progress of the search for the largest; 100 = none is under way. */
};

/* Fills in the rankings. Also starts the search for the largest keys, or keeps it going. */
void node_top_keys(struct router *router, struct top_keys *out);

#define KEY_SETS_MAX 256

/* Sampled requests that used several keys together. */
struct key_set_samples {
    struct bytes sets[KEY_SETS_MAX]; /* Each has two or more distinct keys, for read_sized. */
    size_t count;
    uint64_t requests_each; /* Number of requests that one sample stands for. */
    uint64_t window_ms;     /* The time that the samples cover. */
};

void node_key_sets(const struct router *router, keyspace_id keyspace, struct key_set_samples *out);

#endif
