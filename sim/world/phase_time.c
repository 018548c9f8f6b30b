#include "sim/world/phase_time.h"

#include "base/min_max.h"
#include "node/control/rebalance/resharding.h"
#include "sim/check/entries.h"
#include "sim/fault/budget.h"
#include "sim/workload/admin/archiver.h"

/* Counts the healthy followers that need a snapshot from this host. A node installs its groups'
 * snapshots one after the other, each with a flush. */
static uint64_t snapshots_awaited(const struct host *host)
{
    uint64_t count = 0;
    for (group_id group = CLUSTER_GROUP_ROOT; group < host->world->group_end; group++) {
        const struct raft *raft = host_raft(host, group);
        for (size_t i = 0; raft != NULL && raft->role == RAFT_LEADER && i < raft->progress_count;
             i++) {
            const struct raft_progress *progress = &raft->progress[i];
            count += progress->match_index < raft->log.start_index &&
                     budget_is_in_core(host->world, progress->id);
        }
    }
    return count;
}

/* Returns a number that changes with each unit of progress: a map version, a batch of keys that a
 * slot migration moves, a snapshot, a step of the final SCAN, a final request of a contender, an
 * entry that the archiver reads, or a checksum step while silent corruption remains (seed
 * 23000945). */
static uint64_t work_done(const struct world *world)
{
    uint64_t made = world->maps.map->version + world->is_closed + world->tally.steps +
                    archiver_entries_read(world->archiver);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct node *node = world->hosts[id].node;
        made += node != NULL ? node_resharding_stats(node->control)->pieces : 0;
        made += snapshots_awaited(&world->hosts[id]);
        if (node != NULL && corruption_is_anywhere(world)) {
            struct node_status status;
            node_status(node, &status);
            made += status.checksums;
        }
    }
    for (uint32_t i = 0; i < world->options.contender_count; i++) {
        made += world->contenders.all[i].burst_left;
    }
    return made;
}

/* Tolerated spread of the nodes' leaderless times. An idle node announces its time only once a
 * second. */
#define TIMES_APART_US (3 * SECOND)

/* Replicas move one after the other, and some need a snapshot each. Keys also move in sequence, and
 * a SCAN visits one shard after the other, over links that may be slow (seeds 4210399, 4222348).
 * The phase is extended, up to a bound, while such work progresses or while the nodes' leaderless
 * times are apart. */
void phase_extend_for_work(struct world *world)
{
    const uint64_t made = work_done(world);
    const uint64_t apart_us = final_times_apart_us(world);
    const bool waits = apart_us > TIMES_APART_US;
    const uint64_t most_us = world->options.duration_us + world->backlog_us +
                             world->timekeeping.lone_lead_us + 4 * LIVENESS_US;
    const uint64_t wanted_us = world->now_us + (waits ? apart_us : 0) + LIVENESS_US / 2;
    const uint64_t until_us = wanted_us < most_us ? wanted_us : most_us;
    if ((waits || made != world->work_done) && world->phase_until_us < until_us) {
        world->phase_until_us = until_us;
    }
    world->work_done = made;
}

/* Counts the committed entries that nodes with tiny slices have yet to apply. */
static uint64_t sliced_backlog(const struct world *world)
{
    uint64_t count = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
            const struct raft *raft = host_raft(host, group);
            if (raft != NULL && entries_slice_steps(host) > 0) {
                count += minus_u64(raft->commit_index, raft->applied_index);
            }
        }
    }
    return count;
}

/* With the option purge_max, a round trip deletes one or two tiny pages, so large lists take
 * minutes (seed 156). So does a long log that the archiver reads in tiny pages (seed 23000444), and
 * one that a node applies at 60 steps a millisecond (seed 91000166). The phase is extended only
 * while that backlog shrinks. */
bool phase_extend_for_backlog(struct world *world)
{
    const uint64_t pages = world->options.purge_max > 0 ? final_pages_in_sweep(world) : 0;
    const uint64_t backlog = pages + archiver_backlog(world->archiver) + sliced_backlog(world);
    if (world->backlog_us == 0 ? backlog == 0 : backlog >= world->backlog) {
        return false;
    }
    world->backlog = backlog;
    world->backlog_us += LIVENESS_US;
    world->phase_until_us = world->now_us + LIVENESS_US;
    return true;
}
