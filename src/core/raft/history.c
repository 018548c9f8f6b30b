#include "core/raft/history.h"

#include "core/raft/raft_private.h"

void raft_set_history_start(struct raft *raft, raft_index index)
{
    raft->history_start = index;
}

raft_index raft_history_start(const struct raft *raft)
{
    const bool has_history = raft->history_start > 0 && raft->history_start < raft->log.start_index;
    return has_history ? raft->history_start : raft->log.start_index;
}

bool raft_needs_history(const struct raft *raft, const struct raft_progress *progress)
{
    return progress->next_index <= raft->log.start_index &&
           progress->next_index > raft_history_start(raft) && progress->state != RAFT_SNAPSHOT &&
           progress->id != raft->config.self;
}

bool raft_history_probe_is_due(const struct raft_progress *progress)
{
    if (progress->state == RAFT_PROBE) {
        return !progress->probe_sent;
    }
    return progress->append_wanted && progress->inflight_count > 0;
}

bool raft_history_has_room(const struct raft *raft, const struct raft_progress *progress)
{
    return progress->state == RAFT_REPLICATE &&
           raft_may_send_entries(progress, &raft->config.window);
}

struct raft_message raft_history_append(
    struct raft *raft, node_id to, raft_term prev_term, uint32_t count, size_t bytes)
{
    struct raft_progress *progress = raft_progress_mutable(raft, to);
    Q_CHECK(raft->role == RAFT_LEADER && progress != NULL && raft_needs_history(raft, progress));
    const raft_index last = progress->next_index - 1 + count;
    Q_CHECK(prev_term > 0 && last <= raft->commit_index);
    return raft_make_append(raft, progress, prev_term, last, bytes);
}

raft_index raft_replicated_index(struct raft *raft)
{
    raft_index least = raft->role == RAFT_LEADER ? raft->commit_index : 0;
    for (size_t i = 0; i < raft->progress_count; i++) {
        least = raft->progress[i].match_index < least ? raft->progress[i].match_index : least;
    }
    if (least > raft->replicated_index) {
        raft->replicated_index = least;
    }
    return raft->replicated_index;
}
