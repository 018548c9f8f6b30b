#include "core/leaderless/rounds/query_phase.h"

void query_phase_begin(struct query_phase *round,
                       enum leaderless_level level,
                       uint64_t patience_until_ms,
                       uint64_t deadline_ms)
{
    *round = (struct query_phase){
        .level = level, .patience_until_ms = patience_until_ms, .deadline_ms = deadline_ms};
}

bool query_phase_is_due(struct query_phase *round, uint64_t now_ms)
{
    if (now_ms < round->due_at_ms) {
        return false;
    }
    round->due_at_ms = now_ms + QUERY_PHASE_RETRY_MS;
    return true;
}

void query_phase_want_values(struct query_phase *round)
{
    if (!round->wants_values) {
        round->wants_values = true;
        round->due_at_ms = 0;
    }
}

bool query_phase_has(const struct query_phase *round, node_id node)
{
    for (size_t i = 0; i < round->answered_count; i++) {
        if (round->answered[i] == node) {
            return true;
        }
    }
    return false;
}

void query_phase_answered(struct query_phase *round, const struct query_answer *answer)
{
    if (round->answered_count == 0) {
        round->common = *answer->applied;
    }
    vector_lower(&round->common, answer->applied);
    if (answer->map_version > round->map_version) {
        round->map_version = answer->map_version;
    }
    if (answer->time > round->newest) {
        round->newest = answer->time;
    }
    /* If the vector is full, it covers fewer writes than it could, which is safe. */
    (void)vector_merge(&round->seen, answer->applied);
    if (!query_phase_has(round, answer->node) && round->answered_count < REPLICAS_MAX) {
        round->answered[round->answered_count++] = answer->node;
    }
}

enum query_phase_outcome query_phase_decide(const struct query_phase *round,
                                            const struct holders *holders,
                                            bool is_covered,
                                            uint64_t now_ms)
{
    uint32_t places = 0;
    for (size_t i = 0; i < holders->count; i++) {
        places |= (uint32_t)query_phase_has(round, holders->members[i].node) << i;
    }
    const bool is_map_old =
        round->level >= LEADERLESS_QUORUM && round->map_version > holders->map_version;
    if (is_map_old || !holders_suffice(holders, round->level, places)) {
        return now_ms >= round->deadline_ms ? QUERY_PHASE_UNAVAILABLE : QUERY_PHASE_WAITS;
    }
    const bool is_answer_owed = (holders_live(holders) & ~places) != 0;
    return is_covered || !is_answer_owed || now_ms >= round->patience_until_ms ? QUERY_PHASE_DONE
                                                                               : QUERY_PHASE_WAITS;
}
