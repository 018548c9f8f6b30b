#include "node/control/health/lag.h"

/* A rate is measured over one to two of these windows, and over at least RATE_MS_MIN. */
#define RATE_WINDOW_MS 10000
#define RATE_MS_MIN    1000

void lag_sample(struct lag *lag, uint64_t now_ms, uint64_t position, uint64_t head)
{
    if (position >= head) {
        *lag = (struct lag){0};
        return;
    }
    const bool is_overdue = lag->target != 0 && now_ms > lag->target_at_ms + LAG_MS_MAX;
    if (position >= lag->target) {
        *lag = (struct lag){.target = head, .target_at_ms = now_ms, .is_behind = is_overdue};
    } else {
        lag->is_behind = lag->is_behind || is_overdue;
    }
}

uint32_t backlog_sample(struct backlog *backlog, uint64_t now_ms, uint64_t left)
{
    const struct backlog_sample sample = {left, now_ms};
    if (left > backlog->peak) {
        *backlog = (struct backlog){.peak = left, .older = sample, .newer = sample};
    } else if (now_ms >= backlog->newer.at_ms + RATE_WINDOW_MS) {
        backlog->older = backlog->newer;
        backlog->newer = sample;
    }
    const uint64_t elapsed_ms = now_ms - backlog->older.at_ms;
    if (left >= backlog->older.left || elapsed_ms < RATE_MS_MIN) {
        return UINT32_MAX;
    }
    const uint64_t seconds = (left * elapsed_ms / (backlog->older.left - left) + 999) / 1000;
    return seconds < UINT32_MAX ? (uint32_t)seconds : UINT32_MAX;
}
