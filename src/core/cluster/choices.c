#include "core/cluster/choices.h"

bool cluster_level_is_below(enum cluster_level level, enum cluster_level floor)
{
    static const uint8_t strength[] = {
        [CLUSTER_LEVEL_LOCAL] = 1,  [CLUSTER_LEVEL_LINEARIZABLE] = 3, [CLUSTER_LEVEL_ONE] = 1,
        [CLUSTER_LEVEL_CAUSAL] = 2, [CLUSTER_LEVEL_QUORUM] = 3,       [CLUSTER_LEVEL_ALL] = 4,
    };
    return strength[level] < strength[floor];
}

bool cluster_engine_serves(enum cluster_engine engine, enum cluster_level level)
{
    const bool is_of_raft = level == CLUSTER_LEVEL_LINEARIZABLE || level == CLUSTER_LEVEL_LOCAL;
    return level == CLUSTER_LEVEL_CAUSAL || is_of_raft == (engine == CLUSTER_ENGINE_RAFT);
}

const char *cluster_placement_text(enum cluster_placement placement)
{
    switch (placement) {
    case CLUSTER_PLACEMENT_SLOTS: return "slots";
    case CLUSTER_PLACEMENT_RING: return "ring";
    case CLUSTER_PLACEMENT_MOD: return "mod";
    case CLUSTER_PLACEMENT_RANGES: return "ranges";
    case CLUSTER_PLACEMENT_FULL: return "full";
    case CLUSTER_PLACEMENT_RENDEZVOUS: return "rendezvous";
    }
    return "unknown";
}

bool cluster_placement_parse(struct bytes text, enum cluster_placement *out_placement)
{
    for (int i = CLUSTER_PLACEMENT_SLOTS; i <= CLUSTER_PLACEMENT_RENDEZVOUS; i++) {
        const enum cluster_placement placement = (enum cluster_placement)i;
        if (bytes_equal(text, bytes_of_text(cluster_placement_text(placement)))) {
            *out_placement = placement;
            return true;
        }
    }
    return false;
}

const char *cluster_level_text(enum cluster_level level)
{
    switch (level) {
    case CLUSTER_LEVEL_LINEARIZABLE: return "linearizable";
    case CLUSTER_LEVEL_LOCAL: return "local";
    case CLUSTER_LEVEL_ONE: return "one";
    case CLUSTER_LEVEL_CAUSAL: return "causal";
    case CLUSTER_LEVEL_QUORUM: return "quorum";
    case CLUSTER_LEVEL_ALL: return "all";
    }
    return "unknown";
}

const char *cluster_order_text(enum cluster_order order)
{
    return order == CLUSTER_ORDER_FULL    ? "full"
           : order == CLUSTER_ORDER_SHARD ? "shard"
                                          : "partial";
}

/* Compares `text` with the lower-case `word`, ignoring case. */
static bool is_word(struct bytes text, const char *word)
{
    size_t i = 0;
    while (i < text.size && word[i] != '\0' && (text.data[i] | 0x20) == (uint8_t)word[i]) {
        i++;
    }
    return i == text.size && word[i] == '\0';
}

bool cluster_level_parse(struct bytes text, enum cluster_level *out_level)
{
    for (int i = CLUSTER_LEVEL_LINEARIZABLE; i <= CLUSTER_LEVEL_ALL; i++) {
        const enum cluster_level level = (enum cluster_level)i;
        if (is_word(text, cluster_level_text(level))) {
            *out_level = level;
            return true;
        }
    }
    return false;
}

const char *cluster_engine_text(enum cluster_engine engine)
{
    return engine == CLUSTER_ENGINE_LEADERLESS ? "leaderless" : "raft";
}

bool cluster_engine_parse(struct bytes text, enum cluster_engine *out_engine)
{
    *out_engine = bytes_equal(text, bytes_of_text("leaderless")) ? CLUSTER_ENGINE_LEADERLESS
                                                                 : CLUSTER_ENGINE_RAFT;
    return bytes_equal(text, bytes_of_text(cluster_engine_text(*out_engine)));
}
