#include "node/raft/eviction/eviction_stats.h"

#include "node/raft/eviction/usage.h"
#include "node/raft/private.h"

static void add_counts(struct eviction_stats *stats, const struct eviction_counts *counts)
{
    stats->evicted_keys += counts->evicted_keys;
    stats->write_waits += counts->delayed_writes;
    stats->refused_writes += counts->refused_writes;
}

static void add_keyspace(struct eviction_stats *stats, const struct keyspace_usage *keyspace)
{
    stats->live_bytes += keyspace->live_bytes;
    stats->is_out_of_memory |= usage_is_out_of_memory(keyspace);
    add_counts(stats, &keyspace->all_counts);
}

struct eviction_stats eviction_stats_of(const struct groups *groups, keyspace_id id)
{
    const struct keyspace_usage *keyspace = usage_of_keyspace(groups->eviction, id);
    struct eviction_stats stats = {0};
    if (keyspace != NULL) {
        add_keyspace(&stats, keyspace);
    }
    return stats;
}

struct eviction_stats eviction_stats_total(const struct groups *groups)
{
    const struct eviction *eviction = groups->eviction;
    struct eviction_stats stats = {0};
    add_counts(&stats, &eviction->dropped_counts);
    for (size_t i = 0; i < eviction->keyspace_count; i++) {
        add_keyspace(&stats, eviction->keyspaces[i]);
    }
    return stats;
}
