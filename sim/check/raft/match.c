/* Checks that the entries which a node counts as durable, for itself or as a leader for its
 * followers, really are on disk. */
#include "sim/check/checks.h"

static bool is_durable(const struct mirror *holder, raft_index index, struct link_hash link)
{
    if (link.term == 0 || index <= holder->durable_start || index <= holder->start_index) {
        return true; /* The entry precedes the log, so it is in the applied state. */
    }
    const struct link_hash held = oracle_durable_at(holder, index);
    return held.term == link.term && held.chain == link.chain;
}

void check_match(struct oracle *oracle, const struct mirror *mirror, const struct raft *raft)
{
    if (!is_durable(mirror, raft->stable_index, mirror_at(mirror, raft->stable_index))) {
        oracle_report(oracle, "match",
                      "node %u takes its entries up to %llu for durable; on its disk they end "
                      "at %llu",
                      mirror->id, (unsigned long long)raft->stable_index,
                      (unsigned long long)mirror->durable_last);
        return;
    }
    if (mirror->role != RAFT_LEADER) {
        return;
    }
    for (size_t i = 0; i < raft->progress_count; i++) {
        const raft_index match = raft->progress[i].match_index;
        const struct mirror *holder = &oracle->mirrors[raft->progress[i].id];
        /* A voter in a later term may have dropped the entries since, if this leader is deposed. */
        const bool is_deposed = mirror->term < oracle->newest_led;
        const bool was_in_state = holder->has_left && match <= holder->persisted_index;
        if (was_in_state || (holder->has_ever_left && is_deposed) || holder->term > mirror->term ||
            holder->durable_term > mirror->term ||
            is_durable(holder, match, mirror_at(mirror, match))) {
            continue;
        }
        oracle_report(oracle, "match",
                      "node %u, leader of term %llu, believes that node %u holds entry %llu; "
                      "its disk ends at %llu or differs",
                      mirror->id, (unsigned long long)mirror->term, holder->id,
                      (unsigned long long)match, (unsigned long long)holder->durable_last);
    }
}
