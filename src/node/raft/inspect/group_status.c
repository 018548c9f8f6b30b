#include "node/raft/inspect/group_status.h"

#include "base/check.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/cluster_clock.h"
#include "node/raft/apply/layout_migration.h"
#include "node/raft/private.h"

/* Returns the next range of times for which request ids are refused. Evictions within the allowed
 * clock lead of clients (ID_AHEAD_MS) are normal under load, and are not reported. */
static struct id_range refused_ids(const struct machine *machine, uint64_t now_ms)
{
    const struct id_range all = {0, machine->meta.id_evicted_ms};
    const struct id_range *next =
        machine->time.is_stored ? id_ranges_next(&machine->time.evicted, now_ms) : &all;
    if (next == NULL || all.to_ms <= now_ms + ID_AHEAD_MS) {
        return (struct id_range){0};
    }
    return (struct id_range){next->from_ms > now_ms ? next->from_ms : now_ms, next->to_ms};
}

void node_group_status(const struct groups *groups,
                       size_t place,
                       struct node_group_status *out_status)
{
    Q_CHECK(place < groups_replica_count(groups));
    const struct replica *replica = groups_replica_at(groups, place);
    const struct raft *raft = &replica->raft;
    const struct id_range refused =
        refused_ids(&replica->machine, cluster_clock_peek(groups->links));
    *out_status = (struct node_group_status){
        .group = replica->group,
        .leader = raft->leader,
        .role = raft->role,
        .term = raft->hard.term,
        .commit_index = raft->commit_index,
        .applied_index = raft->applied_index,
        .last_index = raft->log.last_index,
        .first_index = raft->log.start_index + 1,
        .shard_time = replica->machine.meta.shard_time,
        .time_ms = machine_ms(&replica->machine),
        .rewound_by_ms = replica->machine.time.rewound_by_ms,
        .rewound_to_ms = replica->machine.time.rewound_to_ms,
        .ids_refused_from_ms = refused.from_ms,
        .ids_refused_to_ms = refused.to_ms,
        .takes_part = replica->rollback_check.is_done,
        .is_installing = replica_is_installing(replica),
        .holds_expiry = replica->machine.meta.layout.expiry_held_ms != 0,
        .is_converting = layout_migration_is_converting(replica),
    };
}

size_t node_group_count(const struct groups *groups)
{
    return groups_replica_count(groups);
}

group_id node_group_at(const struct groups *groups, size_t place)
{
    Q_CHECK(place < groups_replica_count(groups));
    return groups_replica_at(groups, place)->group;
}

const struct raft *node_raft(const struct groups *groups, group_id group)
{
    static const struct raft nothing = {.role = RAFT_FOLLOWER};
    const struct replica *replica = groups_replica(groups, group);
    return replica != NULL ? &replica->raft : &nothing;
}

bool node_is_quarantined(const struct groups *groups, group_id group)
{
    const struct replica *replica = groups_replica(groups, group);
    return replica != NULL && replica->quarantine.is_up;
}

uint64_t node_state_hash(struct groups *groups, group_id group)
{
    struct replica *replica = groups_replica(groups, group);
    const bool is_whole = replica != NULL && replica_is_usable(replica);
    return is_whole ? machine_hash(&replica->machine) : 0;
}

uint64_t node_next_expiry(struct groups *groups, group_id group)
{
    struct replica *replica = groups_replica(groups, group);
    uint64_t ms = UINT64_MAX;
    if (replica != NULL && !replica_is_installing(replica)) {
        node_check_read(groups->ctx, machine_next_expiry(&replica->machine, &ms));
    }
    return ms;
}

uint64_t node_shard_ms(const struct groups *groups, group_id group)
{
    const struct replica *replica = groups_replica(groups, group);
    return replica != NULL ? machine_ms(&replica->machine) : 0;
}

uint64_t node_expiring_keys(const struct groups *groups, group_id group)
{
    const struct replica *replica = groups_replica(groups, group);
    return replica != NULL ? replica->machine.meta.expiring_count : 0;
}
