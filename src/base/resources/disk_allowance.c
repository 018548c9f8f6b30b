#include "base/resources/disk_allowance.h"

#include "base/min_max.h"

#define INTERVAL_MS 200
/* A sync is slow above this multiple of the usual time plus the margin, which covers scheduling. */
#define SLOW_FACTOR    3
#define SLOW_MARGIN_US 10000
/* The share is halved if slow syncs took more than 1/SLOW_PART of an interval's sync time. */
#define SLOW_PART 4
/* The share grows by one percent in this time, so it recovers within 4 s. */
#define GROWTH_MS 50
/* The usual time drops to that of a faster sync at once. In each interval it rises by 1/RISE_PART
 * of its distance to the interval's fastest sync. So if the disk stays slow although background
 * work is throttled, its new speed soon counts as usual. */
#define RISE_PART 128

static void end_interval(struct disk_allowance *allowance, uint64_t now_ms)
{
    if (allowance->slow_us * SLOW_PART > allowance->total_us) {
        const unsigned half = disk_allowance_percent(allowance, now_ms) / 2;
        allowance->withheld = 100 - (unsigned)max_u64(half, DISK_ALLOWANCE_PERCENT_MIN);
        allowance->cut_at_ms = now_ms;
    }
    allowance->usual_us += (allowance->fastest_us - allowance->usual_us) / RISE_PART;
    allowance->interval_began_ms = now_ms;
    allowance->fastest_us = 0;
    allowance->total_us = 0;
    allowance->slow_us = 0;
}

static uint64_t faster_of(uint64_t known_us, uint64_t took_us)
{
    return known_us != 0 && known_us < took_us ? known_us : max_u64(took_us, 1);
}

void disk_allowance_note_sync(struct disk_allowance *allowance, uint64_t now_ms, uint64_t took_us)
{
    allowance->usual_us = faster_of(allowance->usual_us, took_us);
    allowance->fastest_us = faster_of(allowance->fastest_us, took_us);
    allowance->total_us += took_us;
    if (took_us > SLOW_FACTOR * allowance->usual_us + SLOW_MARGIN_US) {
        allowance->slow_us += took_us;
    }
    if (now_ms >= allowance->interval_began_ms + INTERVAL_MS) {
        end_interval(allowance, now_ms);
    }
}

unsigned disk_allowance_percent(const struct disk_allowance *allowance, uint64_t now_ms)
{
    const uint64_t grown = (now_ms - allowance->cut_at_ms) / GROWTH_MS;
    return grown < allowance->withheld ? 100 - allowance->withheld + (unsigned)grown : 100;
}
