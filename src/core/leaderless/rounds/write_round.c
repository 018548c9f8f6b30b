#include "core/leaderless/rounds/write_round.h"

#include "base/check.h"
#include "base/err.h"

int write_round_begin(struct write_round *round,
                      enum leaderless_level level,
                      const struct holders *holders,
                      uint64_t token_map_version,
                      uint64_t deadline_ms)
{
    if (token_map_version > holders->map_version) {
        return Q_ESTALE;
    }
    if (!holders_suffice(holders, level, holders_live(holders))) {
        return Q_EUNAVAILABLE;
    }
    *round = (struct write_round){
        .level = level,
        .deadline_ms = deadline_ms,
        .map_version = holders->map_version,
    };
    return Q_OK;
}

void write_round_stamped(struct write_round *round, struct dot dot)
{
    Q_CHECK(round->dot.hlc == 0);
    round->dot = dot;
}

bool write_round_is_due(struct write_round *round, uint64_t now_ms)
{
    const bool needs_one = round->level == LEADERLESS_ONE || round->level == LEADERLESS_CAUSAL;
    if ((needs_one && round->confirmed_count == 0) || now_ms < round->due_at_ms) {
        return false;
    }
    round->due_at_ms = now_ms + WRITE_ROUND_RETRY_MS;
    return true;
}

bool write_round_has(const struct write_round *round, node_id node)
{
    for (size_t i = 0; i < round->confirmed_count; i++) {
        if (round->confirmed[i] == node) {
            return true;
        }
    }
    return false;
}

void write_round_confirmed(struct write_round *round, const struct write_confirm *confirm)
{
    if (confirm->map_version > round->map_version) {
        round->map_version = confirm->map_version;
    }
    if (dot_compare(confirm->dot, round->dot) != 0) {
        return;
    }
    if (!write_round_has(round, confirm->node) && round->confirmed_count < REPLICAS_MAX) {
        round->confirmed[round->confirmed_count++] = confirm->node;
    }
}

enum write_outcome write_round_decide(const struct write_round *round,
                                      const struct holders *holders,
                                      uint64_t now_ms)
{
    uint32_t places = 0;
    for (size_t i = 0; i < holders->count; i++) {
        places |= (uint32_t)write_round_has(round, holders->members[i].node) << i;
    }
    const bool is_map_old = round->map_version > holders->map_version;
    if (!is_map_old && holders_suffice(holders, round->level, places)) {
        return WRITE_DONE;
    }
    if (now_ms >= round->deadline_ms) {
        return WRITE_UNKNOWN;
    }
    return is_map_old ? WRITE_NEEDS_MAP : WRITE_WAITS;
}
