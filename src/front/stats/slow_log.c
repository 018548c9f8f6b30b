#include "front/stats/slow_log.h"

static size_t at_most(uint64_t count, size_t limit)
{
    return count < limit ? (size_t)count : limit;
}

size_t slow_log_list(const struct slow_log *log, const struct slow_entry *out[SLOW_LOG_MAX])
{
    const size_t executed_count = at_most(log->executed_count, SLOW_EXECUTED_MAX);
    const size_t waited_count = at_most(log->waited_count, SLOW_LOG_MAX - executed_count);
    size_t executed = 0;
    size_t waited = 0;
    while (executed < executed_count || waited < waited_count) {
        const struct slow_entry *next_executed =
            &log->executed[(log->executed_count - 1 - executed) % SLOW_EXECUTED_MAX];
        const struct slow_entry *next_waited =
            &log->waited[(log->waited_count - 1 - waited) % SLOW_LOG_MAX];
        const bool takes_executed = waited == waited_count || (executed < executed_count &&
                                                               next_executed->id > next_waited->id);
        out[executed + waited] = takes_executed ? next_executed : next_waited;
        ++*(takes_executed ? &executed : &waited);
    }
    return executed + waited;
}

/* An execution time of 1 ms does not count as slow, because it may be just a clock tick. */
struct slow_entry *slow_log_add(struct slow_log *log, const struct request_times *times)
{
    const uint64_t ms = times->ms[TIME_EXECUTION];
    struct slow_entry *entry = ms > 1 && ms * 1000 >= log->least_us
                                   ? &log->executed[log->executed_count++ % SLOW_EXECUTED_MAX]
                                   : &log->waited[log->waited_count++ % SLOW_LOG_MAX];
    entry->id = log->next_id++;
    entry->times = *times;
    return entry;
}

void slow_log_reset(struct slow_log *log)
{
    log->executed_count = 0;
    log->waited_count = 0;
}
