#include "node/raft/eviction/shard_policy.h"

#include "base/mark.h"
#include "db/machine/eviction.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/private.h"

/* Whether the applied policy is the one at the end of the leader's log. */
static bool knows_policy(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    if (raft->role != RAFT_LEADER || raft->applied_index < raft->term_start_index ||
        !replica_is_usable(replica)) {
        return false;
    }
    for (raft_index i = raft->applied_index + 1; i <= raft->log.last_index; i++) {
        const struct raft_entry *entry = raft_log_at(&raft->log, i);
        if (entry->kind == RAFT_ENTRY_COMMAND &&
            request_peek_op(entry->payload) == OP_EVICTION_POLICY) {
            return false;
        }
    }
    return true;
}

/* Whether another replica has shown a newer map, which this node is about to fetch. */
static bool map_is_behind(const struct replica *replica, const struct cluster_shard *shard)
{
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const struct peer *peer = links_peer(replica->groups->links, shard->replicas.nodes[i]);
        if (peer != NULL && peer->connected &&
            peer->map_version > replica->ctx->view.map->version) {
            return true;
        }
    }
    return false;
}

bool shard_policy_differs(const struct replica *replica, enum eviction_policy policy)
{
    return policy != machine_eviction_policy(&replica->machine) ||
           (policy != EVICTION_NONE && !replica->machine.meta.layout.counts_moves);
}

void shard_policy_follow_map(struct replica *replica)
{
    const struct cluster_map *map = replica->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, replica->group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(map, shard->keyspace) : NULL;
    if (keyspace == NULL || !shard_policy_differs(replica, keyspace->eviction) ||
        !knows_policy(replica)) {
        return;
    }
    if (map->version <= machine_eviction_map_version(&replica->machine) ||
        (keyspace->eviction != EVICTION_NONE && map_is_behind(replica, shard))) {
        Q_MARK(EVICTION_MAP_IS_STALE);
        return;
    }
    const int64_t flags = keyspace->eviction != EVICTION_NONE ? EVICTION_COUNTS_MOVES : 0;
    const struct request entry = {
        .op = OP_EVICTION_POLICY, .a = keyspace->eviction | flags, .b = (int64_t)map->version};
    if (shard_clock_propose(replica, &entry)) {
        replica_touch(replica);
    }
}
