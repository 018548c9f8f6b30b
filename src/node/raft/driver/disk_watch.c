/* The periodic check of disk space (node/groups/disk_space.h), and what a Raft leader does when
 * space is short. */
#include "base/inline.h"
#include "node/context/context.h"
#include "node/groups/disk_space.h"
#include "node/groups/follower_lag.h"
#include "node/groups/groups.h"
#include "node/links/peer_health.h"
#include "node/raft/driver/driver.h"
#include "node/raft/leadership.h"
#include "node/raft/liveness.h"
#include "node/raft/private.h"
#include "node/raft/snapshot/status.h"

static bool receives_snapshot(const struct groups *groups)
{
    const size_t count = snapshot_transfer_count(groups);
    for (size_t i = 0; i < count; i++) {
        const struct snapshot_transfer transfer = snapshot_transfer_at(groups, i);
        if (transfer.to == groups->ctx->self && transfer.rate > 0) {
            return true;
        }
    }
    return groups_any_is_installing(groups);
}

/* A leader cannot decline entries, so one that is short of space transfers its leadership. */
static void transfer_leadership(struct replica *replica)
{
    struct groups *groups = replica->groups;
    const struct raft *raft = &replica->raft;
    if (raft->role != RAFT_LEADER || raft->transfer_target != NODE_NONE) {
        return;
    }
    const struct cluster_shard *shard = cluster_map_shard(groups->ctx->view.map, replica->group);
    if (shard == NULL || !disk_space_majority_has_room(groups, shard)) {
        return;
    }
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[(i + replica->group) % shard->replicas.count];
        const struct raft_progress *progress = raft_progress_of(raft, id);
        const bool has_log = progress != NULL && progress->match_index >= raft->commit_index;
        if ((follower_is_ready(replica, id) || (has_log && id == follower_best(replica))) &&
            node_disk_level(groups, id) == DISK_OK &&
            links_silent_ms(groups->links, id) < groups->ctx->options.election_min_ms) {
            replica_wake(replica);
            node_transfer(groups, replica->group, id);
            return;
        }
    }
}

/* Not inlined: tests/bench/cost.py leaves timers out by their names. */
Q_NOINLINE void disk_watch_tick(struct groups *groups)
{
    if (!disk_space_poll(groups)) {
        return;
    }
    disk_space_report(groups, receives_snapshot(groups));
    if (node_disk_level(groups, groups->ctx->self) == DISK_OK) {
        return;
    }
    for (size_t i = 0; i < groups_replica_count(groups); i++) {
        transfer_leadership(groups_replica_at(groups, i));
    }
}
