#include "cli/backup/archive/archiver/schedule.h"

#include "db/archive/entry_summary.h"

static uint64_t expected_size(const struct catalog_base *full, uint64_t cluster_size)
{
    const uint64_t growth =
        cluster_size > full->cluster_size ? cluster_size - full->cluster_size : 0;
    return full->rows_size + growth;
}

/* Returns the replay cost of the log since `full`. After a restart, `counted_ns` is too low until
 * the log has been reread, so the catalog's counters supply a lower bound. */
static uint64_t replay_cost_ns(const struct catalog *catalog,
                               const struct catalog_base *full,
                               uint64_t counted_ns)
{
    const uint64_t bound_ns =
        (catalog->end.change_count - full->start.change_count) * SCHEDULE_STEP_NS +
        (catalog->end.log_size - full->start.log_size) * SCHEDULE_BYTE_NS;
    return counted_ns > bound_ns ? counted_ns : bound_ns;
}

/* Returns the extra cost of cache misses. The steps' share of `replay_ns` is not counted
 * separately, so it is taken to be what remains after subtracting the cost of the stored bytes. */
static uint64_t miss_cost_ns(const struct catalog *catalog,
                             const struct catalog_base *full,
                             uint64_t replay_ns)
{
    const uint64_t bytes_ns = (catalog->end.log_size - full->start.log_size) * SCHEDULE_BYTE_NS;
    return (replay_ns - bytes_ns) * (SCHEDULE_MISS_FACTOR - 1);
}

enum schedule_need schedule_next_base(const struct catalog *catalog,
                                      const struct schedule_input *input)
{
    const struct catalog_span *span = catalog_last_span(catalog);
    const uint64_t until_ms = input->now_ms + SCHEDULE_FUTURE_MS;
    const struct catalog_base *full = catalog_base_at(catalog, span, until_ms, true);
    const struct catalog_base *last = catalog_base_at(catalog, span, until_ms, false);
    if (full == NULL || last == NULL) {
        return SCHEDULE_FULL_BASE;
    }
    const uint64_t replay_ns = replay_cost_ns(catalog, full, input->replay_ns);
    const uint64_t size = expected_size(full, input->cluster_size);
    const uint64_t misses_ns =
        size > SCHEDULE_CACHED_SIZE ? miss_cost_ns(catalog, full, replay_ns) : 0;
    if ((replay_ns + misses_ns) / 1000000 >= input->replay_limit_ms &&
        replay_ns / (SCHEDULE_LOG_FACTOR * SCHEDULE_BYTE_NS) >= size) {
        return SCHEDULE_FULL_BASE;
    }
    /* Only a later full base lets old changes and leaderless bases expire. */
    const bool has_changed = catalog->end.change_count != full->start.change_count || last != full;
    if (has_changed && input->now_ms >= full->time_ms + input->base_interval_ms) {
        return SCHEDULE_FULL_BASE;
    }
    if (input->has_leaderless && input->now_ms >= last->time_ms + input->leaderless_interval_ms) {
        return SCHEDULE_LEADERLESS_BASE;
    }
    return SCHEDULE_NOTHING;
}

uint64_t schedule_replay_ns(struct bytes payload, struct bytes *scratch)
{
    return entry_step_count(payload, scratch) * SCHEDULE_STEP_NS + payload.size * SCHEDULE_BYTE_NS;
}
