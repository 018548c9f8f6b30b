#include "node/leaderless/time_lead.h"

#include "base/mark.h"
#include "base/os/log.h"
#include "core/hlc/hlc.h"
#include "node/context/context.h"
#include "node/leaderless/clock_driver.h"
#include "node/leaderless/private.h"
#include "node/links/cluster_clock.h"

#define LEAD_UNIT_MS 1000
/* Between two polls of the clocks while no majority confirms a change. */
#define POLL_MS 1000

int64_t leaderless_time_target(struct leaderless_shards *shards)
{
    return shards->cluster_ahead_ms + (int64_t)shards->leaderless_time.lead_ms;
}

void leaderless_time_step(struct leaderless_shards *shards, int64_t ahead_ms)
{
    Q_MARK(CLOCK_LEADERLESS_STEP);
    log_event(LOG_WARN, "leaderless_time_stepped", "ms=%lld",
              (long long)(ahead_ms - shards->time_ahead_ms));
    shards->time_ahead_ms = ahead_ms;
    shards->leaderless_time.is_stepping = true;
    shards->leaderless_time.stepped_to_ms = leaderless_clock_peek_ms(shards);
    /* Idle nodes do not tell each other their time. */
    leaderless_note_write(shards, hlc_from_ms(leaderless_clock_peek_ms(shards)));
}

/* Only samples that were taken after a change seemed due prove that it is. */
static bool is_proven(struct leaderless_shards *shards)
{
    struct leaderless_time *time = &shards->leaderless_time;
    if (time->off_since_ms == 0) {
        time->off_since_ms = shards->ctx->now_ms;
    }
    if (cluster_clock_is_confirmed(shards->links, time->off_since_ms)) {
        return true;
    }
    const bool is_due = shards->ctx->now_ms > time->off_since_ms + POLL_MS;
    cluster_clock_poll(shards->links, is_due ? shards->ctx->now_ms - POLL_MS : time->off_since_ms);
    return false;
}

uint64_t leaderless_time_lead_of(struct leaderless_shards *shards, int64_t ahead_ms)
{
    const int64_t over_ms = ahead_ms - shards->cluster_ahead_ms + LEAD_UNIT_MS / 2;
    return over_ms > 0 ? (uint64_t)over_ms / LEAD_UNIT_MS * LEAD_UNIT_MS : 0;
}

void leaderless_time_follow(struct leaderless_shards *shards, int64_t median_ahead_ms)
{
    struct leaderless_time *time = &shards->leaderless_time;
    const int64_t cluster_ms = shards->cluster_ahead_ms;
    const int64_t own_ms = shards->time_ahead_ms;
    const bool is_behind = own_ms < cluster_ms - LEAD_UNIT_MS / 2;
    const uint64_t lead_ms = leaderless_time_lead_of(shards, median_ahead_ms);
    if (!cluster_clock_is_confirmed(shards->links, 0) || (!is_behind && lead_ms == time->lead_ms)) {
        time->off_since_ms = 0;
        return;
    }
    if (!is_proven(shards)) {
        return;
    }
    time->off_since_ms = 0;
    if (is_behind) {
        leaderless_time_step(shards, cluster_ms);
    }
    if (lead_ms != time->lead_ms) {
        log_event(LOG_WARN, "leaderless_lead_changed", "ms=%llu", (unsigned long long)lead_ms);
        time->lead_ms = lead_ms;
    }
}

uint64_t leaderless_time_lead_ms(const struct leaderless_shards *shards)
{
    return shards->leaderless_time.lead_ms;
}
