/* Checks that a leader which holds a read lease would see every committed entry. */
#include "sim/check/checks.h"

void check_lease(struct oracle *oracle, const struct raft *raft, uint64_t now_ms)
{
    raft_index index = 0;
    if (raft_lease_read(raft, now_ms, &index) && index < oracle->committed_last) {
        oracle_report(oracle, "lease",
                      "node %u, leader of term %llu, would read at entry %llu by its lease, but "
                      "entry %llu is committed",
                      raft->config.self, (unsigned long long)raft->hard.term,
                      (unsigned long long)index, (unsigned long long)oracle->committed_last);
    }
}
