/* Checks that a quiesced replica (one of an idle group that sends no heartbeats) wakes up when a
 * node that it relies on falls silent. */
#include "sim/check/checks.h"

/* Returns the nodes that a quiesced replica relies on: a leader's followers, or a follower's
 * leader. */
static uint32_t rests_on(const struct raft *raft)
{
    uint32_t who = 0;
    if (raft->role != RAFT_LEADER) {
        return node_bit(raft->leader);
    }
    for (size_t i = 0; i < raft->progress_count; i++) {
        if (raft->progress[i].id != raft->config.self) {
            who |= node_bit(raft->progress[i].id);
        }
    }
    return who;
}

void check_quiet(struct oracle *oracle,
                 struct mirror *mirror,
                 const struct raft *raft,
                 uint32_t heard,
                 uint64_t now_ms)
{
    const uint64_t passed_ms = now_ms - mirror->quiet_at_ms;
    mirror->quiet_at_ms = now_ms;
    if (!raft->quiet || (rests_on(raft) & ~heard) == 0) {
        mirror->deaf_ms = 0;
        return;
    }
    /* Time in which the process was paused does not count. */
    const uint64_t step_max_ms = 2 * (uint64_t)raft->config.heartbeat_ms;
    mirror->deaf_ms += passed_ms < step_max_ms ? passed_ms : step_max_ms;
    if (mirror->deaf_ms > raft->config.election_max_ms) {
        oracle_report(oracle, "quiet",
                      "node %u stays quiet in term %llu, %s node %u, though a node that this rests "
                      "on has been silent for long",
                      mirror->id, (unsigned long long)mirror->term,
                      raft->role == RAFT_LEADER ? "leading as" : "following", raft->leader);
    }
}
