#include "front/stats/metrics_time.h"

#include "front/stats/metrics.h"
#include "node/node.h"
#include "node/raft/shard_clock.h"

enum { AHEAD, REWOUND, REFUSED_FROM, REFUSED_UNTIL, FAMILY_COUNT };

static const struct {
    const char *name;
    const char *help;
} FAMILIES[FAMILY_COUNT] = {
    [AHEAD] = {"quorate_shard_time_ahead_seconds", "How far shard time is ahead of cluster time."},
    [REWOUND] = {"quorate_shard_time_rewound_seconds",
                 "The last rewind, until cluster time is where the shard had been."},
    [REFUSED_FROM] = {"quorate_shard_ids_refused_from_seconds",
                      "Since 1970: request ids from this time on are refused."},
    [REFUSED_UNTIL] = {"quorate_shard_ids_refused_until_seconds",
                       "Since 1970: the end of those request ids."},
};

/* A shard gets a line only if its value is not 0, which happens only after a clock was wrong. */
static void print_shards(struct buf *out, const struct groups *groups, uint64_t now_ms)
{
    for (size_t family = 0; family < FAMILY_COUNT; family++) {
        metrics_family(out, FAMILIES[family].name, "gauge", FAMILIES[family].help);
        for (size_t place = 0; place < node_group_count(groups); place++) {
            struct node_group_status group;
            node_group_status(groups, place, &group);
            const uint64_t had_been_ms = group.rewound_to_ms + group.rewound_by_ms;
            const uint64_t values_ms[FAMILY_COUNT] = {
                [AHEAD] = group.time_ms > now_ms + SHARD_AHEAD_MAX_MS ? group.time_ms - now_ms : 0,
                [REWOUND] = now_ms < had_been_ms ? group.rewound_by_ms : 0,
                [REFUSED_FROM] = group.ids_refused_from_ms,
                [REFUSED_UNTIL] = group.ids_refused_to_ms,
            };
            if (values_ms[family] != 0) {
                buf_append_format(out, "%s{shard=\"%u\"} %.3f\n", FAMILIES[family].name,
                                  group.group, (double)values_ms[family] / 1000);
            }
        }
    }
}

static void print_holds(struct buf *out, const struct node *node)
{
    const struct cluster_map *map = node_map(node->ctx);
    metrics_family(out, "quorate_keyspace_expiry_held", "gauge",
                   "1 while an import with --follow stops expiry in the keyspace.");
    bool is_held[CLUSTER_KEYSPACES_MAX] = {0};
    for (size_t place = 0; map != NULL && place < node_group_count(node->groups); place++) {
        struct node_group_status group;
        node_group_status(node->groups, place, &group);
        const struct cluster_shard *shard = cluster_map_shard(map, group.group);
        if (!group.holds_expiry || shard == NULL) {
            continue;
        }
        const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
        if (!is_held[keyspace - map->keyspaces]) {
            is_held[keyspace - map->keyspaces] = true;
            buf_append_format(out, "quorate_keyspace_expiry_held{keyspace=\"%s\"} 1\n",
                              keyspace->name.text);
        }
    }
}

void metrics_print_time(struct buf *out, const struct node *node)
{
    struct node_status status;
    node_status(node, &status);
    const struct node_clock_status *clock = &status.clock;
    metrics_number(out, "quorate_cluster_time_seconds", "gauge",
                   "Since 1970, by the clocks of most nodes.", (double)clock->now_ms / 1000);
    metrics_number(out, "quorate_cluster_time_clocks", "gauge",
                   "Clocks that it rests on; 0 until the node has its cluster map.",
                   clock->sample_count);
    metrics_number(out, "quorate_cluster_time_confirmed", "gauge",
                   "1: the clocks of a majority agree with it.", clock->is_confirmed ? 1 : 0);
    metrics_number(out, "quorate_leaderless_time_ahead_seconds", "gauge",
                   "How far the time of leaderless shards is ahead of cluster time.",
                   (double)clock->leaderless_ahead_ms / 1000);
    metrics_number(out, "quorate_leaderless_time_lead_seconds", "gauge",
                   "How far their versions are ahead of that, after clocks were set back.",
                   (double)clock->leaderless_lead_ms / 1000);
    print_shards(out, node->groups, clock->now_ms);
    print_holds(out, node);
}
