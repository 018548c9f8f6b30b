#include "node/raft/inspect/role_history.h"

#include "base/check.h"

size_t role_history_count(const struct role_history *history)
{
    return history->total < ROLE_HISTORY_MAX ? (size_t)history->total : ROLE_HISTORY_MAX;
}

const struct role_change *role_history_at(const struct role_history *history, size_t place)
{
    const size_t count = role_history_count(history);
    Q_CHECK(place < count);
    return &history->changes[(history->total - count + place) % ROLE_HISTORY_MAX];
}

void role_history_note(struct role_history *history, const struct raft *raft, uint64_t now_ms)
{
    const size_t count = role_history_count(history);
    const struct role_change *last = count > 0 ? role_history_at(history, count - 1) : NULL;
    if (last != NULL && last->role == raft->role && last->term == raft->hard.term &&
        last->leader == raft->leader) {
        return;
    }
    history->changes[history->total % ROLE_HISTORY_MAX] = (struct role_change){
        .at_ms = now_ms, .term = raft->hard.term, .leader = raft->leader, .role = raft->role};
    history->total++;
}
