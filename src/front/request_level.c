#include "front/request_level.h"

#include <stdio.h>

bool request_level_is_possible(const struct cluster_keyspace *keyspace,
                               bool writes,
                               enum cluster_level level)
{
    const bool is_for_reads = level == CLUSTER_LEVEL_LOCAL;
    return cluster_engine_serves(keyspace->engine, level) &&
           !cluster_level_is_below(level, keyspace->floor) && !(is_for_reads && writes);
}

void request_levels_print(const struct cluster_keyspace *keyspace,
                          bool writes,
                          char out[REQUEST_LEVELS_SIZE])
{
    size_t used = 0;
    out[0] = '\0';
    for (int i = CLUSTER_LEVEL_LINEARIZABLE; i <= CLUSTER_LEVEL_ALL; i++) {
        if (request_level_is_possible(keyspace, writes, (enum cluster_level)i)) {
            used +=
                (size_t)snprintf(out + used, REQUEST_LEVELS_SIZE - used, "%s%s",
                                 used > 0 ? ", " : "", cluster_level_text((enum cluster_level)i));
        }
    }
}

enum level request_level_of(enum cluster_level level)
{
    switch (level) {
    case CLUSTER_LEVEL_LINEARIZABLE: return LEVEL_LINEARIZABLE;
    case CLUSTER_LEVEL_LOCAL: return LEVEL_LOCAL;
    case CLUSTER_LEVEL_ONE: return LEVEL_ONE;
    case CLUSTER_LEVEL_CAUSAL: return LEVEL_CAUSAL;
    case CLUSTER_LEVEL_QUORUM: return LEVEL_QUORUM;
    case CLUSTER_LEVEL_ALL: return LEVEL_ALL;
    }
    return LEVEL_DEFAULT;
}

enum cluster_level request_level_named(const struct cluster_keyspace *keyspace, enum level level)
{
    for (int i = CLUSTER_LEVEL_LINEARIZABLE; level != LEVEL_DEFAULT && i <= CLUSTER_LEVEL_ALL;
         i++) {
        if (request_level_of((enum cluster_level)i) == level) {
            return (enum cluster_level)i;
        }
    }
    return keyspace->level;
}
