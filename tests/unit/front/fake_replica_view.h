/* A fake node with nothing to look into, for fake_node.h and the session's fuzz target. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_REPLICA_VIEW_H
#define Q_TESTS_UNIT_FRONT_FAKE_REPLICA_VIEW_H

#include "node/control/health/placement_view.h"
#include "node/control/health/zone_loss.h"
#include "node/groups/disk_space.h"
#include "node/leaderless/inspect/key_copy.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/raft/eviction/eviction_stats.h"
#include "node/raft/inspect/replica_view.h"
#include "node/raft/inspect/trace.h"
#include "node/router/key_stats/hit_counts.h"
#include "node/router/key_stats/top_keys.h"
#include "node/router/read/watch_changes.h"
#include "node/router/scripts/running_scripts.h"

void node_top_keys(struct router *router, struct top_keys *out)
{
    (void)router;
    *out = (struct top_keys){.scanned_percent = 100};
}

void node_key_sets(const struct router *router, keyspace_id keyspace, struct key_set_samples *out)
{
    (void)router;
    (void)keyspace;
    *out = (struct key_set_samples){0};
}

size_t node_running_scripts(const struct router *router, struct running_script *out, size_t room)
{
    (void)router;
    (void)out;
    (void)room;
    return 0;
}

void node_measure_keyspaces(struct groups *groups)
{
    (void)groups;
}

uint64_t node_keyspace_size(const struct groups *groups, keyspace_id id)
{
    (void)groups;
    (void)id;
    return 0;
}

enum disk_level node_disk_level(const struct groups *groups, node_id id)
{
    (void)groups;
    (void)id;
    return DISK_OK;
}

bool disk_space_majority_has_room(const struct groups *groups, const struct cluster_shard *shard)
{
    (void)groups;
    (void)shard;
    return true;
}

struct eviction_stats eviction_stats_of(const struct groups *groups, keyspace_id id)
{
    (void)groups;
    (void)id;
    return (struct eviction_stats){0};
}

void node_zone_forecasts(const struct control *control, struct zone_forecasts *out)
{
    (void)control;
    out->zones.count = 0;
}

void node_span_zones_wait(const struct control *control,
                          const struct cluster_keyspace *keyspace,
                          char out[SPAN_ZONES_WAIT_SIZE])
{
    (void)control;
    (void)keyspace;
    out[0] = '\0';
}

struct eviction_stats eviction_stats_total(const struct groups *groups)
{
    return eviction_stats_of(groups, KEYSPACE_NONE);
}

void hit_counts_add(struct router *router, keyspace_id id, struct hit_count more)
{
    (void)router;
    (void)id;
    (void)more;
}

struct keyspace_hits hit_counts_of(const struct router *router, keyspace_id id)
{
    (void)router;
    return (struct keyspace_hits){.id = id};
}

enum shard_contact node_shard_contact(const struct router *router, group_id group)
{
    (void)router;
    (void)group;
    return SHARD_IN_CONTACT;
}

bool node_replica_view(const struct groups *groups, group_id group, struct replica_view *out_view)
{
    (void)groups;
    (void)group;
    (void)out_view;
    return false;
}

const struct raft_trace *raft_trace_of(const struct groups *groups, group_id group)
{
    (void)groups;
    (void)group;
    return NULL;
}

const struct placement *node_placement_view(const struct node_context *ctx, keyspace_id keyspace)
{
    (void)ctx;
    (void)keyspace;
    return NULL;
}

size_t node_leaderless_count(const struct leaderless_shards *shards)
{
    (void)shards;
    return 1;
}

uint64_t node_leaderless_applied(const struct leaderless_shards *shards,
                                 size_t place,
                                 group_id *out_group)
{
    (void)shards;
    *out_group = (group_id)(place + 2);
    return 9;
}

int key_copy_visit_stored(struct leaderless_shards *shards,
                          group_id group,
                          struct bytes key,
                          key_copy_fn visit,
                          void *context)
{
    (void)shards;
    (void)group;
    (void)key;
    (void)visit;
    (void)context;
    return Q_OK;
}

bool key_copy_visit_hints(struct leaderless_shards *shards,
                          group_id group,
                          struct bytes key,
                          key_copy_fn visit,
                          void *context)
{
    (void)shards;
    (void)group;
    (void)key;
    (void)visit;
    (void)context;
    return true;
}

#endif
