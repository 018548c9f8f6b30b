#include "core/hlc/clock_vote.h"

#include "base/check.h"

bool clock_sample_agrees(struct clock_sample sample, int64_t offset_ms)
{
    return offset_ms >= sample.offset_ms - CLOCK_TOLERANCE_MS &&
           offset_ms <= sample.offset_ms + sample.round_trip_ms + CLOCK_TOLERANCE_MS;
}

static int64_t end_of(struct clock_sample sample, bool is_late)
{
    return sample.offset_ms + (is_late ? sample.round_trip_ms : 0);
}

/* Returns the lower median of the intervals' early ends, or of their late ends with `is_late`. */
static int64_t median_end(const struct clock_sample *samples, size_t count, bool is_late)
{
    int64_t median_ms = INT64_MAX;
    for (size_t i = 0; i < count; i++) {
        const int64_t end_ms = end_of(samples[i], is_late);
        size_t not_after = 0;
        for (size_t other = 0; other < count && end_ms < median_ms; other++) {
            not_after += end_of(samples[other], is_late) <= end_ms;
        }
        median_ms = 2 * not_after >= count ? end_ms : median_ms;
    }
    return median_ms;
}

struct clock_sample clock_vote_median(const struct clock_sample *samples, size_t count)
{
    Q_CHECK(count > 0);
    const int64_t early_ms = median_end(samples, count, false);
    const int64_t late_ms = median_end(samples, count, true);
    Q_CHECK(early_ms <= late_ms);
    return (struct clock_sample){early_ms, (uint32_t)(late_ms - early_ms)};
}
