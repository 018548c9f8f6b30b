/* Quiescence: an idle Raft group stops its timers and messages, so that it costs nothing.
 *
 * When all followers have the leader's whole log and commit index, the leader sends a last
 * heartbeat with the `quiet` flag, and stops its heartbeats and CheckQuorum. A follower that finds
 * itself up to date stops its election timer. From then on the caller monitors the leader's node
 * instead, for all groups at once, and calls raft_wake when that node falls silent or restarts. Any
 * activity in the group wakes it too, so a lost last heartbeat costs one timeout but no election.
 */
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
    raft_want_heartbeats(raft); /* The last heartbeats, which carry the `quiet` flag. */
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
        /* Messages from before the pause do not count. */
        raft->progress[i].recently_active = false;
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
        /* The timeout counts from now, not from the leader's last message: if this process itself
         * was paused, its groups must not all campaign at the same moment. */
        raft->election_deadline_ms -= raft->config.election_min_ms;
    }
}

void raft_note_busy(struct raft *raft)
{
    /* A quiesced replica's now_ms is stale, so the caller must have woken it. */
    Q_CHECK(!raft->quiet);
    raft->busy_at_ms = raft->now_ms;
}

/* Late replies to messages from before the group quiesced do not wake it, and neither do late
 * duplicates of the leader's last messages. The leader is quiesced, so a woken follower would wait
 * in vain for heartbeats, and campaign. */
static bool message_wakes_group(const struct raft *raft, const struct raft_message *message)
{
    switch (message->kind) {
    case RAFT_MSG_APPEND:
        return message->term != raft->hard.term || message->commit > raft->commit_index ||
               message->prev_index + message->entry_count > raft->log.last_index;
    case RAFT_MSG_HEARTBEAT: return !message->quiet && message->index >= raft->commit_index;
    case RAFT_MSG_HEARTBEAT_REPLY: return message->quiet; /* The follower is awake. */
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
    /* A removed replica that is unaware of its removal asks for votes forever. It must not wake the
     * group. */
    if (!message_wakes_group(raft, message) || raft_progress_of(raft, message->from) == NULL) {
        return;
    }
    if (raft->quiet && raft->role != RAFT_LEADER && message->from != raft->leader) {
        /* The sender may have missed the last heartbeat, and may be unable to reach the leader. So
         * this follower wakes the leader, and gives it time to answer before granting votes. */
        const struct raft_message awake = {
            .kind = RAFT_MSG_HEARTBEAT_REPLY, .to = raft->leader, .quiet = true};
        raft_send(raft, awake, false);
        raft->leader_heard_at_ms = raft->now_ms;
    }
    raft_wake(raft, raft->now_ms);
    raft->busy_at_ms = raft->now_ms;
}
