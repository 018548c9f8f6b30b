#include "node/leaderless/copy_time.h"

#include "base/mark.h"
#include "base/os/log.h"
#include "core/hlc/hlc.h"
#include "node/context/context.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/private.h"
#include "node/links/cluster_clock.h"

#define LEAD_UNIT_MS 1000
/* Between two polls of the clocks while no majority confirms a change. */
#define POLL_MS 1000

static int64_t cluster_ahead_ms(struct copies *copies)
{
    const uint64_t now_ms = cluster_clock_now(copies->links);
    return (int64_t)(now_ms - copies->ctx->env->monotonic_ms(copies->ctx->env->context));
}

int64_t copy_time_target(struct copies *copies)
{
    return cluster_ahead_ms(copies) + (int64_t)copies->copy_time.lead_ms;
}

void copy_time_step(struct copies *copies, int64_t ahead_ms)
{
    Q_MARK(CLOCK_COPIES_STEP);
    log_event(LOG_WARN, "leaderless_time_stepped", "ms=%lld",
              (long long)(ahead_ms - copies->time_ahead_ms));
    copies->time_ahead_ms = ahead_ms;
    copies->copy_time.is_stepping = true;
    copies->copy_time.stepped_to_ms = copies_time_ms(copies);
    /* Idle nodes do not tell each other their time. */
    copies_saw(copies, hlc_from_ms(copies_time_ms(copies)));
}

/* Only samples that were taken after a change seemed due prove that it is. */
static bool is_proven(struct copies *copies)
{
    struct copy_time *time = &copies->copy_time;
    if (time->off_since_ms == 0) {
        time->off_since_ms = copies->ctx->now_ms;
    }
    if (cluster_clock_is_confirmed(copies->links, time->off_since_ms)) {
        return true;
    }
    const bool is_due = copies->ctx->now_ms > time->off_since_ms + POLL_MS;
    cluster_clock_poll(copies->links, is_due ? copies->ctx->now_ms - POLL_MS : time->off_since_ms);
    return false;
}

uint64_t copy_time_lead_of(struct copies *copies, int64_t ahead_ms)
{
    const int64_t over_ms = ahead_ms - cluster_ahead_ms(copies) + LEAD_UNIT_MS / 2;
    return over_ms > 0 ? (uint64_t)over_ms / LEAD_UNIT_MS * LEAD_UNIT_MS : 0;
}

void copy_time_follow(struct copies *copies, int64_t median_ahead_ms)
{
    struct copy_time *time = &copies->copy_time;
    const int64_t cluster_ms = cluster_ahead_ms(copies);
    const int64_t own_ms = copies->time_ahead_ms;
    const bool is_behind = own_ms < cluster_ms - LEAD_UNIT_MS / 2;
    const uint64_t lead_ms = copy_time_lead_of(copies, median_ahead_ms);
    if (!cluster_clock_is_confirmed(copies->links, 0) || (!is_behind && lead_ms == time->lead_ms)) {
        time->off_since_ms = 0;
        return;
    }
    if (!is_proven(copies)) {
        return;
    }
    time->off_since_ms = 0;
    if (is_behind) {
        copy_time_step(copies, cluster_ms);
    }
    if (lead_ms != time->lead_ms) {
        log_event(LOG_WARN, "leaderless_lead_changed", "ms=%llu", (unsigned long long)lead_ms);
        time->lead_ms = lead_ms;
    }
}

uint64_t copy_time_lead_ms(const struct copies *copies)
{
    return copies->copy_time.lead_ms;
}
