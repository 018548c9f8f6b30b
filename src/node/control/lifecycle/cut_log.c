#include "node/control/lifecycle/cut_log.h"

#include "base/os/log.h"
#include "core/raft/cut_log.h"
#include "node/context/context.h"
#include "node/control/lifecycle/private.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/leaderless/cut_replicas.h"

#define POLL_MS 50

void cut_log_start(struct control *control)
{
    if (wal_is_cut(control->ctx->wal)) {
        /* A map is stored before its replicas start, so no later group had a record. */
        control->lifecycle->cut_below = control->ctx->view.map->next_group;
        log_event(LOG_WARN, "log_cut", "reason=\"%s\"",
                  "the last batch of the log was torn or damaged, and has been dropped");
    }
}

void cut_log_tick(struct control *control)
{
    struct lifecycle *lifecycle = control->lifecycle;
    struct node_context *ctx = control->ctx;
    if (ctx->now_ms < cut_log_deadline(control)) {
        return;
    }
    lifecycle->cut_poll_at_ms = ctx->now_ms + POLL_MS;
    /* A replica may yet start in the place of a retired one. Leaderless replicas have logged at the
     * start that they must fetch. */
    bool is_covered = cut_replicas_review(control->leaderless) && lifecycle->unclean_count == 0 &&
                      wal_durable(ctx->wal) >= lifecycle->started_ticket;
    for (size_t i = 0; i < groups_replica_count(control->groups) && is_covered; i++) {
        is_covered = !groups_replica_at(control->groups, i)->raft.cut.is_up;
    }
    if (is_covered && wal_forget_cut(ctx->wal) == Q_OK) {
        lifecycle->cut_below = 0;
        log_event(LOG_INFO, "log_cut_covered", "groups=%zu", groups_replica_count(control->groups));
    }
}

uint64_t cut_log_deadline(const struct control *control)
{
    return control->lifecycle->cut_below > 0 ? control->lifecycle->cut_poll_at_ms : UINT64_MAX;
}

static bool is_listed(const struct cluster_shard *shard, node_id id)
{
    return cluster_members_have(&shard->replicas, id) || cluster_members_have(&shard->target, id);
}

size_t cut_log_waive(struct control *control, node_id lost)
{
    size_t count = cut_replicas_waive(control->leaderless, lost);
    for (size_t i = 0; i < groups_replica_count(control->groups); i++) {
        struct replica *replica = groups_replica_at(control->groups, i);
        struct raft *raft = &replica->raft;
        const struct cluster_shard *shard =
            cluster_map_shard(control->ctx->view.map, replica->group);
        if (!raft->cut.is_up || shard == NULL ||
            (!is_listed(shard, lost) && raft_progress_of(raft, lost) == NULL)) {
            continue;
        }
        /* A log that is far behind names voters that have left the group, and never answer. */
        for (size_t k = 0; k < raft->progress_count; k++) {
            if (raft->progress[k].id == lost || !is_listed(shard, raft->progress[k].id)) {
                raft_cut_waive(raft, raft->progress[k].id);
            }
        }
        if (replica->rollback_check.is_done) {
            (void)rollback_check_on_answer(&replica->rollback_check, lost,
                                           &(struct high_water_mark){0});
        }
        count++;
    }
    if (count > 0) {
        log_event(LOG_WARN, "log_cut_waived", "node=%u groups=%zu", lost, count);
    }
    return count;
}
