/* Early elections after a leader's process has exited. Followers learn of the exit at different
 * times, and a follower that does not know yet ignores pre-votes. No retry timer is needed: the
 * last follower to learn campaigns too, and either wins or is refused by a replica with a longer
 * log, which then campaigns again. */
#include "core/raft/suspect.h"

#include "base/mark.h"
#include "core/raft/raft_private.h"

/* Divisor for the random part of the election timeout. Enough remains to keep candidates apart. */
#define SUSPECT_PART 3

void raft_suspect(struct raft *raft, uint64_t now_ms, node_id peer)
{
    if (raft->role != RAFT_FOLLOWER || raft->leader != peer || raft->quiet) {
        return;
    }
    const uint64_t least_ms = raft->config.election_min_ms;
    const uint64_t at_ms =
        raft->leader_heard_at_ms + least_ms + (raft->election_timeout_ms - least_ms) / SUSPECT_PART;
    /* A deadline in the past would make all followers campaign at once. */
    if (at_ms > now_ms && at_ms < raft->election_deadline_ms) {
        raft->election_deadline_ms = at_ms;
    }
}

bool raft_leader_has_exited(const struct raft *raft)
{
    return raft->exited_term != 0 && raft->exited_term == raft->hard.term;
}

/* The random delay keeps candidates apart, and spreads a node's groups over the survivors. */
static void campaign_soon(struct raft *raft)
{
    const uint64_t at_ms =
        raft->now_ms + prng_between(&raft->prng, 1, raft->config.heartbeat_ms / 2 + 1);
    if (at_ms < raft->election_deadline_ms) {
        raft->election_deadline_ms = at_ms;
    }
}

void raft_peer_exited(struct raft *raft, uint64_t now_ms, node_id peer)
{
    if (raft->role != RAFT_FOLLOWER || raft->leader != peer || raft_leader_has_exited(raft)) {
        return;
    }
    Q_MARK(RAFT_LEADER_EXITED);
    raft_wake(raft, now_ms);
    raft->exited_at_ms = raft->now_ms;
    raft->exited_term = raft->hard.term;
    campaign_soon(raft);
}

void raft_answered_early_pre_vote(struct raft *raft,
                                  const struct raft_message *request,
                                  bool granted)
{
    if (!granted) {
        Q_MARK(RAFT_EXIT_ASKS_AGAIN);
        campaign_soon(raft);
        return;
    }
    /* The asker may be unable to win, and then asks again forever. So this replica gives way only
     * until one election timeout after the exit. */
    if (raft->now_ms >= raft->exited_at_ms + raft->config.election_min_ms) {
        Q_MARK(RAFT_EXIT_STOPS_YIELDING);
        return;
    }
    /* If two pre-candidates' requests have crossed, only one may continue, or they would split the
     * votes. */
    const bool wins_tie = raft->config.self < request->from &&
                          request->prev_index == raft->log.last_index &&
                          request->prev_term == raft_log_last_term(&raft->log);
    if (raft->role == RAFT_PRE_CANDIDATE && !wins_tie) {
        Q_MARK(RAFT_EXIT_YIELDS);
        raft_become_follower(raft, raft->hard.term, NODE_NONE);
    }
    raft->election_deadline_ms = raft->exited_at_ms + raft->election_timeout_ms;
}
