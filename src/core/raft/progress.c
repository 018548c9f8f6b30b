/* A follower's window of unacknowledged appends. */
#include "core/raft/progress.h"

#include "base/check.h"

void raft_window_reset(struct raft_progress *progress)
{
    progress->flight_first = 0;
    progress->flight_count = 0;
    progress->inflight_count = 0;
    progress->inflight_bytes = 0;
}

bool raft_window_is_full(const struct raft_progress *progress, const struct raft_window *window)
{
    return progress->inflight_count >= window->messages_max ||
           progress->inflight_bytes >= window->bytes_max;
}

static struct raft_flight *flight_at(struct raft_progress *progress, size_t place)
{
    return &progress->flights[(progress->flight_first + place) % RAFT_WINDOW_RECORDS];
}

/* Whether the next message is added to the newest record. It must be if all records are in use. */
static bool goes_on(struct raft_progress *progress, const struct raft_window *window)
{
    if (progress->flight_count == 0 || progress->flight_count == RAFT_WINDOW_RECORDS) {
        return progress->flight_count > 0;
    }
    const struct raft_flight *newest = flight_at(progress, progress->flight_count - 1U);
    return newest->messages < window->messages_max / RAFT_WINDOW_RECORDS &&
           newest->bytes < window->bytes_max / RAFT_WINDOW_RECORDS;
}

void raft_window_add(struct raft_progress *progress,
                     const struct raft_window *window,
                     raft_index last_index,
                     size_t bytes)
{
    Q_CHECK(!raft_window_is_full(progress, window));
    if (!goes_on(progress, window)) {
        *flight_at(progress, progress->flight_count) = (struct raft_flight){0};
        progress->flight_count++;
    }
    struct raft_flight *newest = flight_at(progress, progress->flight_count - 1U);
    Q_CHECK(last_index > newest->last_index && bytes <= UINT32_MAX - newest->bytes);
    newest->last_index = last_index;
    newest->bytes += (uint32_t)bytes;
    newest->messages++;
    progress->inflight_count++;
    progress->inflight_bytes += (uint32_t)bytes;
}

static void free_first(struct raft_progress *progress)
{
    Q_CHECK(progress->flight_count > 0);
    const struct raft_flight *oldest = flight_at(progress, 0);
    progress->inflight_bytes -= oldest->bytes;
    progress->inflight_count -= (uint16_t)oldest->messages;
    progress->flight_first = (uint8_t)((progress->flight_first + 1) % RAFT_WINDOW_RECORDS);
    progress->flight_count--;
}

void raft_window_free_to(struct raft_progress *progress, raft_index index)
{
    while (progress->flight_count > 0 && flight_at(progress, 0)->last_index <= index) {
        free_first(progress);
    }
}

bool raft_may_send_entries(const struct raft_progress *progress, const struct raft_window *window)
{
    if (!progress->probe_is_unacknowledged) {
        return !raft_window_is_full(progress, window);
    }
    /* A follower that has answered only an empty probe may be declining entries, so it gets one
     * append and not a whole window. */
    return progress->state == RAFT_REPLICATE && progress->inflight_count == 0;
}
