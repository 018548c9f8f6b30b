/* What the router can tell an operator: its notable keys, and the scripts that it is running. All
 * bytes are borrowed until the next event or turn. */
#ifndef Q_NODE_ROUTER_DIAGNOSIS_H
#define Q_NODE_ROUTER_DIAGNOSIS_H

#include "base/bytes.h"
#include "core/cluster/map.h"
#include "node/parts.h"

#define TOP_KEYS_MAX 32

struct ranked_key {
    keyspace_id keyspace;
    struct bytes key;
    uint64_t amount;
    const char *type; /* Of a large key; else NULL. */
};

/* The highest amount first. */
struct key_ranking {
    struct ranked_key keys[TOP_KEYS_MAX];
    size_t count;
    uint64_t window_ms; /* The time that counts cover. */
};

struct top_keys {
    struct key_ranking busiest;   /* Requests of this node's clients, estimated. */
    struct key_ranking contended; /* Conflicts. */
    struct key_ranking largest;   /* Bytes, of the replicas on this node. */
    uint32_t scanned_percent;     /* Of the search for the largest; 100 = none is under way. */
};

/* Also starts the search for the largest keys, or keeps it going. */
void node_top_keys(struct router *router, struct top_keys *out);

#define KEY_SETS_MAX 256

/* Sampled requests that used several keys together. */
struct key_set_samples {
    struct bytes sets[KEY_SETS_MAX]; /* Each has two or more distinct keys, for read_sized. */
    size_t count;
    uint64_t requests_each; /* That a sample stands for. */
    uint64_t window_ms;     /* The time that the samples cover. */
};

void node_key_sets(const struct router *router, keyspace_id keyspace, struct key_set_samples *out);

struct running_script {
    keyspace_id keyspace;
    bool is_function;
    struct bytes name; /* Its SHA-1, or the function. */
    struct bytes key;  /* The first declared one; may be empty. */
    uint64_t ms;
};

/* The long scripts, oldest first. Returns their number, at most `room`. */
size_t node_running_scripts(const struct router *router, struct running_script *out, size_t room);

#endif
