/* Reports the router's notable keys and running scripts to an operator. All bytes are borrowed
 * until the next event or turn. */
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

/* A value for the field `a` of OP_DBSIZE, in a Raft keyspace at cluster version 8. The reply is
 * then [live bytes, those of keys with a TTL], as an eviction policy would count them. It takes a
 * scan. */
#define DBSIZE_LIVE_BYTES 2

#define KEY_SETS_MAX 256

/* Sampled requests that used several keys together. */
struct key_set_samples {
    struct bytes sets[KEY_SETS_MAX]; /* Each has two or more distinct keys, for read_sized. */
    size_t count;
    uint64_t requests_each; /* Number of requests that one sample stands for. */
    uint64_t window_ms;     /* The time that the samples cover. */
};

void node_key_sets(const struct router *router, keyspace_id keyspace, struct key_set_samples *out);

struct running_script {
    keyspace_id keyspace;
    bool is_function;
    struct bytes name; /* The script's SHA-1, or the function's name. */
    struct bytes key;  /* The first declared key; may be empty. */
    uint64_t ms;
};

/* Lists the long-running scripts, oldest first. Returns their number, at most `room`. */
size_t node_running_scripts(const struct router *router, struct running_script *out, size_t room);

#endif
