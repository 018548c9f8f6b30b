/* Checks that each term has at most one leader, that a quorum voted for it, and that followers name
 * that leader. */
#include "sim/check/checks.h"

static uint32_t voted_for(const struct oracle *oracle,
                          const struct term_record *record,
                          node_id candidate)
{
    uint32_t set = 0;
    for (node_id id = 1; id <= oracle->node_count; id++) {
        set |= record->votes[id] == candidate ? node_bit(id) : 0;
    }
    return set;
}

static void name_leader(struct oracle *oracle, const struct mirror *mirror)
{
    struct term_record *record = oracle_term(oracle, mirror->term);
    if (record == NULL) {
        return;
    }
    if (mirror->term > oracle->newest_led) {
        oracle->newest_led = mirror->term;
    }
    if (record->leader == NODE_NONE) {
        record->leader = mirror->id;
        const uint32_t set = voted_for(oracle, record, mirror->id);
        if (!set_is_quorum(&mirror->configuration, set)) {
            oracle_report(oracle, "election_safety",
                          "node %u leads term %llu by %d durable votes of %zu", mirror->id,
                          (unsigned long long)mirror->term, __builtin_popcount(set),
                          oracle->node_count);
        }
    }
    if (record->leader != mirror->id) {
        oracle_report(oracle, "election_safety", "term %llu has leaders %u and %u",
                      (unsigned long long)mirror->term, record->leader, mirror->id);
    }
}

/* Records a leader that was never observed leading, because it won the election and lost its
 * replica within one turn. */
static void note_gone_leader(struct oracle *oracle,
                             struct term_record *record,
                             const struct mirror *follower)
{
    const node_id id = follower->leader;
    if (record == NULL || id == NODE_NONE || id > oracle->node_count ||
        record->leader != NODE_NONE) {
        return;
    }
    const struct mirror *gone = &oracle->mirrors[id];
    if (gone->has_left && gone->role == RAFT_CANDIDATE && gone->term == follower->term &&
        set_is_quorum(&gone->configuration, voted_for(oracle, record, id))) {
        record->leader = id;
    }
}

void check_election_safety(struct oracle *oracle, const struct mirror *mirror)
{
    if (mirror->role == RAFT_LEADER) {
        name_leader(oracle, mirror);
        return;
    }
    if (mirror->leader == mirror->id) {
        oracle_report(oracle, "election_safety",
                      "node %u names itself as leader of term %llu without being it", mirror->id,
                      (unsigned long long)mirror->term);
        return;
    }
    struct term_record *record = oracle_term(oracle, mirror->term);
    note_gone_leader(oracle, record, mirror);
    if (record != NULL && mirror->leader != NODE_NONE && record->leader != mirror->leader) {
        oracle_report(oracle, "election_safety",
                      "node %u follows %u in term %llu, whose leader is %u", mirror->id,
                      mirror->leader, (unsigned long long)mirror->term, record->leader);
    }
}
