#include "core/cluster/abandoned.h"

bool abandoned_after_retarget(const struct cluster_shard *shard,
                              const struct cluster_members *target,
                              struct cluster_members *out_abandoned)
{
    struct cluster_members all = {0};
    const struct cluster_members *from[] = {&shard->abandoned, &shard->target};
    for (size_t i = 0; i < 2; i++) {
        for (size_t j = 0; j < from[i]->count; j++) {
            const node_id id = from[i]->nodes[j];
            if (cluster_members_have(target, id) || cluster_members_have(&shard->replicas, id) ||
                cluster_members_have(&all, id)) {
                continue;
            }
            if (all.count == CLUSTER_REPLICAS_MAX) {
                return false;
            }
            all.nodes[all.count++] = id;
        }
    }
    *out_abandoned = all;
    return true;
}

bool abandoned_has_room(const struct cluster_members *abandoned,
                        const struct cluster_members *from,
                        const struct cluster_members *to)
{
    size_t count = abandoned->count;
    for (size_t i = 0; i < from->count; i++) {
        count += !cluster_members_have(to, from->nodes[i]);
    }
    return count <= CLUSTER_REPLICAS_MAX;
}
