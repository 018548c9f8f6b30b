/* Quiet groups: a group in which nothing happens costs nothing.
 *
 * A leader whose followers hold and know all it has says so in a last heartbeat and stops its
 * heartbeats and CheckQuorum. A follower that can confirm it for itself stops its election timer.
 * From then on the caller watches the leader's node instead, for all groups at once, and calls
 * raft_wake when it falls silent or is a new process. Anything that happens in the group wakes it,
 * too, so that a lost last heartbeat costs one timeout and no election. */
#include "core/raft/raft_private.h"

static bool follower_is_done(const struct raft *raft, const struct raft_progress *progress)
{
    return progress->state == RAFT_REPLICATE && progress->match_index == raft->log.last_index &&
           progress->commit_sent == raft->commit_index && progress->inflight_count == 0 &&
           !progress->append_wanted &&
           raft->now_ms < progress->heard_at_ms + raft->config.election_min_ms;
}

static bool log_is_settled(const struct raft *raft)
{
    return raft->commit_index == raft->log.last_index && raft->save_count == 0 &&
           raft->stable_index == raft->log.last_index;
}

bool raft_may_quiesce(const struct raft *raft)
{
    if (raft->role != RAFT_LEADER || !log_is_settled(raft) ||
        raft->applied_index != raft->commit_index || raft->commit_index < raft->term_start_index ||
        raft_configuration_is_joint(&raft->configuration) || raft->transfer_target != NODE_NONE ||
        raft->read_context > raft->read_confirmed || raft->read_ready_pending ||
        raft->has_applying_follower) {
        return false;
    }
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (progress->id != raft->config.self && !follower_is_done(raft, progress)) {
            return false;
        }
    }
    return true;
}

bool raft_try_quiesce(struct raft *raft)
{
    if (raft->config.quiet_after_ms == 0 ||
        raft->now_ms < raft->busy_at_ms + raft->config.quiet_after_ms || !raft_may_quiesce(raft)) {
        return false;
    }
    raft->quiet = true;
    raft_want_heartbeats(raft); /* The last ones: they say so. */
    return true;
}

bool raft_quiesce_follower(struct raft *raft, const struct raft_message *message)
{
    const bool has_all = message->commit == raft->log.last_index && log_is_settled(raft);
    if (!message->quiet || !has_all) {
        return false;
    }
    raft->quiet = true;
    return true;
}

void raft_wake(struct raft *raft, uint64_t now_ms)
{
    raft_observe_time(raft, now_ms);
    if (!raft->quiet) {
        return;
    }
    raft->quiet = false;
    raft->busy_at_ms = raft->now_ms;
    if (raft->role != RAFT_LEADER) {
        raft_draw_election_timeout(raft);
        raft_restart_election_timer(raft);
        return;
    }
    for (size_t i = 0; i < raft->progress_count; i++) {
        raft->progress[i].recently_active = false; /* What they said before proves nothing now. */
    }
    raft->heartbeat_deadline_ms = raft->now_ms + raft->config.heartbeat_ms;
    raft->check_quorum_deadline_ms = raft->now_ms + raft->config.election_max_ms;
    raft_want_heartbeats(raft);
}

void raft_wake_by_silence(struct raft *raft, uint64_t now_ms)
{
    const bool waited = raft->quiet && raft->role != RAFT_LEADER;
    raft_wake(raft, now_ms);
    if (waited) {
        /* From now, not from the last sign of life: when this process itself stood still, its
         * groups must not all campaign in the same moment. */
        raft->election_deadline_ms -= raft->config.election_min_ms;
    }
}

void raft_note_busy(struct raft *raft)
{
    /* What time it is a quiet replica does not know: the caller has woken it. */
    Q_CHECK(!raft->quiet);
    raft->busy_at_ms = raft->now_ms;
}

/* Late answers to what was asked before the group went quiet are no news, and neither is a late
 * copy of what brought it there: its sender is quiet, and a follower that it woke would wait in
 * vain for heartbeats, and campaign. */
static bool message_wakes_group(const struct raft *raft, const struct raft_message *message)
{
    switch (message->kind) {
    case RAFT_MSG_APPEND:
        return message->term != raft->hard.term || message->commit > raft->commit_index ||
               message->prev_index + message->entry_count > raft->log.last_index;
    case RAFT_MSG_HEARTBEAT: return !message->quiet && message->index >= raft->commit_index;
    case RAFT_MSG_HEARTBEAT_REPLY: return message->quiet; /* "Not me." */
    case RAFT_MSG_APPEND_REPLY: return message->reject;
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_PRE_VOTE_REPLY:
    case RAFT_MSG_VOTE:
    case RAFT_MSG_VOTE_REPLY:
    case RAFT_MSG_TIMEOUT_NOW: return true;
    }
    return true;
}

void raft_wake_on_message(struct raft *raft, const struct raft_message *message)
{
    /* Removed replicas that do not know it ask for votes for ever: that wakes nobody. */
    if (!message_wakes_group(raft, message) || raft_progress_of(raft, message->from) == NULL) {
        return;
    }
    if (raft->quiet && raft->role != RAFT_LEADER && message->from != raft->leader) {
        /* The sender may have missed the last heartbeat, and may not reach the leader. The leader
         * is woken from here, and gets the time to answer before anybody takes its place. */
        const struct raft_message awake = {
            .kind = RAFT_MSG_HEARTBEAT_REPLY, .to = raft->leader, .quiet = true};
        raft_send(raft, awake, false);
        raft->leader_heard_at_ms = raft->now_ms;
    }
    raft_wake(raft, raft->now_ms);
    raft->busy_at_ms = raft->now_ms;
}
