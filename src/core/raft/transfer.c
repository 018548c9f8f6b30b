/* Leadership transfer (section 3.10 of Ongaro's dissertation), also for a leader that is
 * quarantined or whose disk has stalled. */
#include "base/err.h"
#include "base/mark.h"
#include "core/raft/raft_private.h"

/* Election timeouts for which a leader with a stalled disk stays while no quorum stores entries
 * without it. Requests are refused after that, instead of ending with an unknown outcome. */
#define SHARED_STALL_TIMEOUTS 6

void raft_transfer_clear(struct raft *raft)
{
    raft->transfer_target = NODE_NONE;
    raft->transfer_deadline_ms = 0;
    raft->transfer_sent = false;
}

void raft_send_timeout_now(struct raft *raft, node_id to)
{
    struct raft_message go = {.kind = RAFT_MSG_TIMEOUT_NOW, .to = to};
    raft_lease_release(raft, &go);
    raft_send(raft, go, false);
}

void raft_transfer_advance(struct raft *raft)
{
    if (raft->transfer_target == NODE_NONE || raft->transfer_sent) {
        return;
    }
    const struct raft_progress *target = raft_progress_of(raft, raft->transfer_target);
    Q_CHECK(target != NULL);
    Q_MARK_IF(RAFT_TRANSFER_WAITS, target->match_index < raft->log.last_index);
    if (target->match_index == raft->log.last_index) {
        raft_send_timeout_now(raft, target->id);
        raft->transfer_sent = true;
    }
}

static void begin_transfer(struct raft *raft, node_id to)
{
    raft->transfer_target = to;
    raft->transfer_deadline_ms = raft->now_ms + raft->config.election_max_ms;
    raft->transfer_sent = false;
    raft_transfer_advance(raft);
}

int raft_transfer(struct raft *raft, uint64_t now_ms, node_id to)
{
    raft_observe_time(raft, now_ms);
    if (raft->role != RAFT_LEADER) {
        return Q_ENOTLEADER;
    }
    if (!raft_configuration_keeps_voter(&raft->configuration, to)) {
        return Q_EINVAL;
    }
    if (to != raft->config.self && to != raft->transfer_target) {
        raft_wake(raft, now_ms);
        begin_transfer(raft, to);
    }
    return Q_OK;
}

node_id raft_best_successor(const struct raft *raft, bool can_replicate)
{
    const struct raft_progress *preferred = NULL;
    const struct raft_progress *best = NULL;
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        const bool alive = progress->heard_at_ms > 0 &&
                           raft->now_ms - progress->heard_at_ms < raft->config.election_min_ms;
        if (progress->id == raft->config.self || !alive ||
            !raft_configuration_keeps_voter(&raft->configuration, progress->id)) {
            continue;
        }
        if (best == NULL || progress->match_index > best->match_index) {
            best = progress;
        }
        preferred = progress->id == raft->preferred_successor ? progress : preferred;
    }
    if (preferred != NULL && (can_replicate || preferred->match_index == best->match_index)) {
        return preferred->id;
    }
    return best == NULL ? NODE_NONE : best->id;
}

/* Whether a quorum without the leader has stored more than it has, including every entry that the
 * leader has been saving for election_min_ms. */
static bool followers_are_ahead(const struct raft *raft)
{
    raft_index needed = raft->stable_index + 1;
    for (size_t i = 0; i < raft->save_count; i++) {
        const struct raft_save *save = &raft->saves[(raft->save_first + i) % RAFT_SAVES_MAX];
        if (save->emitted_at_ms + raft->config.election_min_ms <= raft->now_ms &&
            save->last_index > needed) {
            needed = save->last_index;
        }
    }
    return raft_quorum_match(raft) >= needed;
}

/* Replicas flush and compact at the same moments, so load tends to stall all of their disks. A new
 * leader helps only if the followers' disks work. */
static bool must_yield_to_disk_stall(const struct raft *raft)
{
    if (!raft_storage_is_stuck(raft)) {
        return false;
    }
    const uint64_t stalled_ms = raft->now_ms - raft->saves[raft->save_first].emitted_at_ms;
    return raft->now_ms >= raft->kept_up_at_ms + raft->config.election_min_ms ||
           stalled_ms >= SHARED_STALL_TIMEOUTS * (uint64_t)raft->config.election_max_ms;
}

static void step_down(struct raft *raft)
{
    raft_become_follower(raft, raft->hard.term, NODE_NONE);
    raft->step_down = raft->is_fenced ? RAFT_STEP_DOWN_NONE : RAFT_STEP_DOWN_DISK;
}

void raft_transfer_tick(struct raft *raft)
{
    Q_CHECK(raft->role == RAFT_LEADER);
    if (raft->save_count == 0 || !followers_are_ahead(raft)) {
        raft->kept_up_at_ms = raft->now_ms;
    }
    const bool stuck = must_yield_to_disk_stall(raft) || raft->is_fenced;
    if (raft->transfer_target != NODE_NONE) {
        if (raft->now_ms < raft->transfer_deadline_ms) {
            return;
        }
        Q_MARK(RAFT_TRANSFER_TIMED_OUT);
        raft_transfer_clear(raft); /* The transfer failed: accept proposals again. */
        if (stuck) {
            step_down(raft);
        }
        return;
    }
    if (stuck) {
        /* Heartbeats would go on while nothing commits (hashicorp/raft#503). */
        const node_id successor = raft_best_successor(raft, true);
        if (successor == NODE_NONE) {
            Q_MARK(RAFT_NO_SUCCESSOR);
            step_down(raft);
        } else {
            Q_MARK_IF(RAFT_TRANSFER_DISK_STUCK, !raft->is_fenced);
            Q_MARK_IF(RAFT_TRANSFER_FENCED, raft->is_fenced);
            begin_transfer(raft, successor);
        }
    }
}

void raft_quarantine(struct raft *raft, bool is_fenced)
{
    if (is_fenced && (raft->role == RAFT_PRE_CANDIDATE || raft->role == RAFT_CANDIDATE)) {
        raft_become_follower(raft, raft->hard.term, NODE_NONE);
    }
    raft->is_fenced = is_fenced;
    if (raft->role != RAFT_LEADER) {
        raft_restart_election_timer(raft);
    }
}

void raft_on_timeout_now(struct raft *raft, const struct raft_message *message)
{
    if (raft->role == RAFT_FOLLOWER && raft->leader == message->from && raft_may_campaign(raft)) {
        if (message->released) {
            raft->lease.released_term = message->term;
            raft->lease.released_index = message->index;
        }
        raft_campaign(raft, true);
    }
}
