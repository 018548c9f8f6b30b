#include "core/raft/pacing.h"

#include "base/mark.h"
#include "core/raft/raft_private.h"

/* A follower that is slower than the unpaced writers by more than this factor is not waited for. */
#define SLOWDOWN_MAX 4
/* Commits are slower than the follower by 1/GAIN_PART of its rate, so that its lag shrinks. */
#define GAIN_PART 8
#define STEP_MS   5

/* Whether the follower is more than a period behind, and limited by its window and not by delay. */
static bool is_lagging(const struct raft *raft, const struct raft_progress *progress)
{
    return progress->id != raft->config.self && progress->state == RAFT_REPLICATE &&
           progress->match_index < raft->pacing.start_commit &&
           progress->next_index <= raft->commit_index;
}

/* The rate of the slowest lagging follower that is worth waiting for; UINT64_MAX if none is. */
static uint64_t slowest_rate(const struct raft *raft)
{
    uint64_t slowest = UINT64_MAX;
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (is_lagging(raft, progress) && progress->match_index > progress->period_match) {
            const uint64_t rate = progress->match_index - progress->period_match;
            const bool is_healthy = rate * SLOWDOWN_MAX >= raft->pacing.unpaced_rate;
            slowest = is_healthy && rate < slowest ? rate : slowest;
        }
    }
    return slowest;
}

static void start_period(struct raft *raft)
{
    struct raft_pacing *pacing = &raft->pacing;
    if (pacing->rate == 0) {
        pacing->unpaced_rate = raft->commit_index - pacing->start_commit;
    }
    const bool is_measured =
        pacing->start_commit >= raft->term_start_index &&
        raft->now_ms < pacing->period_start_ms + 2 * (uint64_t)raft->config.pacing_period_ms;
    const uint64_t slowest = is_measured ? slowest_rate(raft) : UINT64_MAX;
    const uint64_t rate = slowest - slowest / GAIN_PART;
    pacing->rate = rate < pacing->unpaced_rate ? rate : 0;
    /* What was proposed before the last period began has waited long enough. */
    const bool is_overdue = pacing->rate > 0 && pacing->start_last > raft->commit_index;
    pacing->start_commit = is_overdue ? pacing->start_last : raft->commit_index;
    pacing->start_last = raft->log.last_index;
    pacing->period_start_ms = raft->now_ms;
    Q_MARK_IF(RAFT_COMMITS_PACED, pacing->rate > 0);
    for (size_t i = 0; i < raft->progress_count; i++) {
        raft->progress[i].period_match = raft->progress[i].match_index;
    }
}

void raft_pacing_tick(struct raft *raft)
{
    const uint32_t period_ms = raft->config.pacing_period_ms;
    const bool was_paced = raft->pacing.rate > 0;
    if (period_ms > 0 && raft->now_ms >= raft->pacing.period_start_ms + period_ms) {
        start_period(raft);
    }
    if (was_paced) {
        raft_commit_by_quorum(raft);
    }
}

uint64_t raft_pacing_deadline(const struct raft *raft)
{
    return raft_pacing_limit(raft) < raft->log.last_index ? raft->now_ms + STEP_MS : UINT64_MAX;
}

raft_index raft_pacing_limit(const struct raft *raft)
{
    const struct raft_pacing *pacing = &raft->pacing;
    if (pacing->rate == 0 || pacing->start_commit < raft->term_start_index ||
        raft->transfer_target != NODE_NONE) {
        return UINT64_MAX;
    }
    const uint64_t elapsed_ms = raft->now_ms - pacing->period_start_ms;
    return pacing->start_commit + 1 + pacing->rate * elapsed_ms / raft->config.pacing_period_ms;
}
