#include "core/raft/timer.h"

#include "core/raft/raft_private.h"

bool raft_timer_exists(const struct raft *raft)
{
    return raft->role != RAFT_LEADER && raft_may_campaign(raft);
}

bool raft_timer_expire(struct raft *raft, uint64_t now_ms)
{
    if (!raft_timer_exists(raft)) {
        return false;
    }
    raft_wake(raft, now_ms);
    raft->election_deadline_ms = raft->now_ms;
    return true;
}

void raft_timer_restart(struct raft *raft, uint64_t now_ms)
{
    raft_observe_time(raft, now_ms);
    raft_restart_election_timer(raft);
}

bool raft_timer_postpone(struct raft *raft, uint64_t now_ms)
{
    raft_observe_time(raft, now_ms);
    if (raft->role == RAFT_LEADER && raft->now_ms >= raft->check_quorum_deadline_ms) {
        raft->check_quorum_deadline_ms = raft->now_ms + raft->config.election_max_ms;
    }
    if (raft->quiet || !raft_timer_exists(raft) || raft->now_ms < raft->election_deadline_ms) {
        return false;
    }
    raft_restart_election_timer(raft);
    return true;
}

void raft_skip_pre_vote(struct raft *raft, bool skips)
{
    raft->skips_pre_vote = skips;
}
