/* Raft's side of snapshots: tracks followers that are too far behind for the log, and installs a
 * snapshot here (chapter 5 of Ongaro's dissertation). The node transfers the data. */
#include "base/mark.h"
#include "core/raft/raft_private.h"

void raft_enter_snapshot(struct raft *raft, struct raft_progress *progress)
{
    Q_CHECK(raft->role == RAFT_LEADER);
    Q_CHECK(progress->state == RAFT_PROBE || progress->state == RAFT_REPLICATE);
    Q_MARK_IF(RAFT_SNAPSHOT_FROM_PROBE, progress->state == RAFT_PROBE);
    Q_MARK_IF(RAFT_SNAPSHOT_FROM_REPLICATE, progress->state == RAFT_REPLICATE);
    raft_become_probe(raft, progress); /* Forgets the window. */
    progress->state = RAFT_SNAPSHOT;
    progress->snapshot_index = raft->applied_index;
    progress->snapshot_due = true;
}

void raft_snapshot_done(struct raft *raft, node_id to, bool ok, raft_index index)
{
    struct raft_progress *progress = raft_progress_mutable(raft, to);
    if (raft->role != RAFT_LEADER || progress == NULL || progress->state != RAFT_SNAPSHOT) {
        return;
    }
    raft_become_probe(raft, progress);
    if (ok && index > progress->match_index && index <= raft->log.last_index) {
        /* Only sets where to probe. The follower's own acknowledgement will advance match_index. */
        Q_MARK(RAFT_SNAPSHOT_DONE);
        progress->next_index = index + 1;
    }
    Q_MARK_IF(RAFT_SNAPSHOT_FAILED, !ok);
    progress->probe_sent = !ok; /* A failed stream is tried again once the follower answers. */
}

/* The entries up to `index` are in the durable snapshot, hence committed, durable and applied. */
static void advance_to_snapshot(struct raft *raft, raft_index index)
{
    raft_commit_to(raft, index);
    raft->applied_index = index;
    raft->applying_index = index;
    if (raft->saving_index < index) {
        raft->saving_index = index;
    }
    if (raft->stable_index < index) {
        raft->stable_index = index;
    }
}

static void start_over(struct raft *raft, raft_index index, raft_term term)
{
    if (raft->role != RAFT_FOLLOWER) {
        raft_become_follower(raft, raft->hard.term, NODE_NONE);
    }
    raft_log_reset(&raft->log, index, term);
    raft->saving_index = index;
    raft->stable_index = index;
    for (size_t i = 0; i < raft->save_count; i++) {
        /* Saves in flight belong to the log that was just discarded. */
        struct raft_save *save = &raft->saves[(raft->save_first + i) % RAFT_SAVES_MAX];
        save->last_index = 0;
        save->last_term = 0;
    }
}

/* The snapshot's configuration holds as of its index. Entries kept after that index may have a
 * newer one. */
static void rebase_configuration(struct raft *raft, const struct raft_configuration *configuration)
{
    const bool could_campaign = raft_may_campaign(raft);
    raft->base = *configuration;
    raft_refresh_configuration(raft);
    if (!could_campaign) {
        raft_restart_election_timer(raft); /* A new voter waits a full timeout. */
    } else if (raft->role != RAFT_LEADER && !raft_may_campaign(raft)) {
        raft_become_follower(raft, raft->hard.term, raft->leader);
    }
}

bool raft_restore(struct raft *raft,
                  raft_index index,
                  raft_term term,
                  const struct raft_configuration *configuration)
{
    Q_CHECK(index > 0 && term > 0);
    Q_CHECK(raft_configuration_is_valid(configuration));
    Q_CHECK(!raft_configuration_is_none(configuration));
    if (index <= raft->commit_index) {
        return false;
    }
    if (term > raft->hard.term) {
        raft_become_follower(raft, term, NODE_NONE);
    }
    /* The time is unknown, because raft->now_ms is stale. */
    raft->lease.received_at_ms = UINT64_MAX;
    raft_term held_term = 0;
    if (raft_log_term(&raft->log, index, &held_term) && held_term == term) {
        advance_to_snapshot(raft, index);
        raft_log_compact(&raft->log, index);
    } else {
        Q_MARK(RAFT_RESTORE_RESETS);
        start_over(raft, index, term);
        advance_to_snapshot(raft, index);
    }
    raft_redeem_promise(raft);
    raft_wake(raft, raft->now_ms);
    rebase_configuration(raft, configuration);
    if (raft->role == RAFT_LEADER) {
        struct raft_progress *self = raft_progress_mutable(raft, raft->config.self);
        if (self != NULL) {
            self->match_index = raft->stable_index;
        }
    } else if (raft->leader != NODE_NONE) {
        /* Tells the leader where to continue. Only the snapshot is acknowledged, because entries
         * kept after it were never compared with this leader's log. */
        const struct raft_message reply = {
            .kind = RAFT_MSG_APPEND_REPLY,
            .to = raft->leader,
            .index = index,
            .session = raft->leader_session,
        };
        raft_send(raft, reply, true);
    }
    return true;
}

void raft_rebuilt(struct raft *raft, raft_index index)
{
    Q_CHECK(index > raft->applied_index && index <= raft->commit_index);
    Q_CHECK(index <= raft->stable_index);
    raft->applied_index = index;
    raft->applying_index = index;
}
