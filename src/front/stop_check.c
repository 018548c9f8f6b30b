#include "front/stop_check.h"

#include "front/stats/lagging_replicas.h"
#include "node/control/health/tolerance.h"

/* The number of shards that need the node, and the one that the answer explains. */
struct objection {
    size_t count;
    const struct cluster_shard *shard;
    struct shard_margin margin;
    bool is_permanent; /* Waiting does not help any of them. */
};

/* Returns whether waiting cannot help. A shard at level `all` can never spare a replica, but
 * clients may also use level `quorum` there, so waiting helps while the stop would break that
 * quorum too. */
static bool is_permanent(const struct cluster_shard *shard, struct shard_margin margin)
{
    const size_t count = shard->replicas.count;
    const size_t majority = count / 2 + 1;
    const bool awaits_majority = majority < count && margin.current < majority;
    return margin.needed == count && !cluster_shard_is_moving(shard) && !awaits_majority;
}

/* A temporary objection takes precedence, because callers stop waiting at a permanent one. */
static struct objection find_objection(const struct node *node, node_id id)
{
    const struct cluster_map *map = node_map(node->ctx);
    struct objection objection = {0};
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i < map->shard_count ? &map->shards[i] : &map->root;
        struct shard_margin margin;
        if (!shard_needs_node(node->control, shard, id, &margin)) {
            continue;
        }
        const bool stays = is_permanent(shard, margin);
        if (objection.count == 0 || (objection.is_permanent && !stays)) {
            objection = (struct objection){objection.count, shard, margin, stays};
        }
        objection.count++;
    }
    return objection;
}

static void explain_objection(struct buf *out,
                              const struct node *node,
                              node_id id,
                              const struct objection *objection)
{
    const struct cluster_map *map = node_map(node->ctx);
    const struct cluster_shard *shard = objection->shard;
    buf_append_format(out, "node %u may not stop: ", id);
    if (shard->group == CLUSTER_GROUP_ROOT) {
        buf_append_text(out, "the cluster map");
    } else {
        buf_append_format(out, "shard %u of keyspace ", shard->group);
        buf_append(out, cluster_name_bytes(&cluster_map_keyspace(map, shard->keyspace)->name));
    }
    buf_append_format(out, " needs %zu of its %u replicas, and would have %zu",
                      objection->margin.needed, (unsigned)shard->replicas.count,
                      objection->margin.current);
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const struct replica_health health =
            node_replica_health(node->control, shard, shard->replicas.nodes[i]);
        if (health.state != REPLICA_CURRENT &&
            !nodes_stop_together(node->control, health.node, id)) {
            buf_append_text(out, "; ");
            lagging_replica_describe(out, &health);
        }
    }
    if (objection->count > 1) {
        buf_append_format(out, "; %zu groups need the node", objection->count);
    }
}

enum stop_check stop_check_node(const struct node *node, node_id id, struct buf *reason)
{
    const struct objection objection = find_objection(node, id);
    if (objection.count == 0) {
        return STOP_ALLOWED;
    }
    explain_objection(reason, node, id, &objection);
    return objection.is_permanent ? STOP_NO_SPARE : STOP_NOT_YET;
}
