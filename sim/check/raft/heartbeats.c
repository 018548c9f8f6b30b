/* Checks that a leader sends something to each connected voter about once per heartbeat
 * interval. */
#include "sim/check/checks.h"

void check_heartbeats(struct oracle *oracle,
                      const struct mirror *mirror,
                      node_id peer,
                      uint64_t silent_ms,
                      uint32_t heartbeat_ms)
{
    /* Two intervals, and half of one for clock drift and late turns. */
    const uint64_t patience_ms = 2 * (uint64_t)heartbeat_ms + heartbeat_ms / 2;
    if (mirror->role == RAFT_LEADER && silent_ms > patience_ms) {
        oracle_report(oracle, "heartbeats",
                      "node %u, leader of term %llu, has sent nothing to node %u for %llu ms",
                      mirror->id, (unsigned long long)mirror->term, peer,
                      (unsigned long long)silent_ms);
    }
}
