/* Checks CheckQuorum: a leader that does not hear from a quorum steps down in time. */
#include "sim/check/checks.h"

void check_leader_quorum(struct oracle *oracle, struct mirror *mirror, const struct raft *raft)
{
    const uint64_t passed_ms = raft->now_ms - mirror->looked_at_ms;
    mirror->looked_at_ms = raft->now_ms;
    if (raft->quiet || mirror->role != RAFT_LEADER || mirror->role_before != RAFT_LEADER ||
        mirror->term != mirror->term_before) {
        mirror->alone_ms = 0;
        return;
    }
    uint32_t heard = node_bit(mirror->id);
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (progress->heard_at_ms + raft->config.election_max_ms >= raft->now_ms) {
            heard |= node_bit(progress->id);
        }
    }
    if (set_is_quorum(&raft->configuration, heard)) {
        mirror->alone_ms = 0;
        return;
    }
    /* Time in which the process was paused does not count, since the process could notice
     * nothing. */
    const uint64_t step_max_ms = 2 * (uint64_t)raft->config.heartbeat_ms;
    mirror->alone_ms += passed_ms < step_max_ms ? passed_ms : step_max_ms;
    if (mirror->alone_ms > 3 * (uint64_t)raft->config.election_max_ms) {
        oracle_report(oracle, "leader_quorum",
                      "node %u stays leader of term %llu having heard %d of %zu voters for "
                      "%llu ms",
                      mirror->id, (unsigned long long)mirror->term, __builtin_popcount(heard),
                      (size_t)raft->configuration.voter_count,
                      (unsigned long long)mirror->alone_ms);
    }
}
