/* Checks that a leader whose log device hangs steps down in time. */
#include "sim/check/checks.h"

void check_leader_disk(struct oracle *oracle,
                       struct mirror *mirror,
                       uint64_t busy_us,
                       uint32_t election_max_ms)
{
    const bool leads = mirror->role == RAFT_LEADER && mirror->role_before == RAFT_LEADER &&
                       mirror->term == mirror->term_before;
    mirror->stuck_us = leads && busy_us > 0 ? mirror->stuck_us + busy_us : 0;
    const uint64_t outrun_us = mirror->commit_index == mirror->last_index ? busy_us : 0;
    mirror->outrun_us = mirror->stuck_us > 0 ? mirror->outrun_us + outrun_us : 0;
    /* The leader gets four election timeouts: one to notice the hang, one for its own attempt to
     * transfer leadership, one for a requested transfer that restarts that wait (seed 5802608), and
     * one to spare. A leader whose followers cannot commit without it waits for five more. */
    const uint64_t timeout_us = 1000 * (uint64_t)election_max_ms;
    if ((mirror->outrun_us > 4 * timeout_us || mirror->stuck_us > 9 * timeout_us) &&
        __builtin_popcount(voters_of(&mirror->configuration)) > 1) {
        oracle_report(oracle, "leader_disk",
                      "node %u stays leader of term %llu though its log device has not "
                      "completed a write for %llu ms",
                      mirror->id, (unsigned long long)mirror->term,
                      (unsigned long long)(mirror->stuck_us / 1000));
    }
}
