/* The choices that define a keyspace (engine, consistency level and placement), and their
 * user-visible names. */
#ifndef Q_CORE_CLUSTER_CHOICES_H
#define Q_CORE_CLUSTER_CHOICES_H

#include "base/bytes.h"

#include <stdbool.h>

enum cluster_engine {
    CLUSTER_ENGINE_RAFT = 1,  /* Each shard is a Raft group. */
    CLUSTER_ENGINE_LEADERLESS /* Each replica takes writes (core/leaderless). */
};

/* Consistency levels. The values are not ordered by strength: compare with
 * cluster_level_is_below. */
enum cluster_level {
    CLUSTER_LEVEL_LINEARIZABLE = 1, /* LINEARIZABLE and LOCAL are Raft levels. */
    CLUSTER_LEVEL_LOCAL,
    CLUSTER_LEVEL_ONE,    /* ONE, CAUSAL, QUORUM and ALL are leaderless levels. */
    CLUSTER_LEVEL_CAUSAL, /* Also a Raft level. */
    CLUSTER_LEVEL_QUORUM,
    CLUSTER_LEVEL_ALL
};

/* Which connections' commands keep their order across shards and keys. */
enum cluster_order {
    CLUSTER_ORDER_PARTIAL, /* All but those that have chosen less, by their port or by name. */
    CLUSTER_ORDER_FULL,    /* All. */
    CLUSTER_ORDER_SHARD    /* None. Since cluster version 8. */
};

enum cluster_placement {
    CLUSTER_PLACEMENT_SLOTS = 1, /* 16384 slots of CRC16, as Redis Cluster. */
    CLUSTER_PLACEMENT_RING,      /* Consistent hashing with virtual nodes. */
    CLUSTER_PLACEMENT_MOD,       /* Hash modulo the number of shards. */
    CLUSTER_PLACEMENT_RANGES,    /* By the bytes of the key, at split points. */
    CLUSTER_PLACEMENT_FULL,      /* One shard. */
    /* Highest random weight hashing, which lets any shard be removed. Only for leaderless
     * keyspaces. */
    CLUSTER_PLACEMENT_RENDEZVOUS
};

/* Whether `level` is weaker than `floor`. Both must belong to the same engine. */
bool cluster_level_is_below(enum cluster_level level, enum cluster_level floor);
bool cluster_engine_serves(enum cluster_engine engine, enum cluster_level level);

/* Each returns the user-visible name, such as "slots" or "causal": a static string, never NULL. */
const char *cluster_placement_text(enum cluster_placement placement);
const char *cluster_level_text(enum cluster_level level);
const char *cluster_order_text(enum cluster_order order);
const char *cluster_engine_text(enum cluster_engine engine);
/* Each returns false if `text` names no value. */
bool cluster_level_parse(struct bytes text, enum cluster_level *out_level);
bool cluster_engine_parse(struct bytes text, enum cluster_engine *out_engine);
bool cluster_placement_parse(struct bytes text, enum cluster_placement *out_placement);

#endif
