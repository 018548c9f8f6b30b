#include "front/memory_limit.h"

#include "base/min_max.h"
#include "front/session/session.h"
#include "front/stats/metrics.h"

#define MEASURE_EVERY_MS 100
/* Only a maxmemory below this size can make the node refuse writes. */
#define REFUSING_BELOW ((uint64_t)32 * 1024 * 1024)

static bool may_refuse(const struct front *front)
{
    return front->settings.memory_max > 0 && front->settings.memory_max < REFUSING_BELOW &&
           front->metrics != NULL && front->metrics->process_usage != NULL;
}

static uint64_t unshrinkable_size(const struct metrics *metrics)
{
    const uint64_t shrinkable =
        metrics->shrinkable_memory != NULL ? metrics->shrinkable_memory(metrics->context) : 0;
    return minus_u64(metrics->process_usage().allocated_bytes, shrinkable);
}

bool memory_limit_is_reached_now(const struct front *front)
{
    return may_refuse(front) && unshrinkable_size(front->metrics) > front->settings.memory_max;
}

bool memory_limit_is_reached(struct front *front)
{
    struct settings *settings = &front->settings;
    if (!may_refuse(front)) {
        return false;
    }
    const uint64_t now_ms = front_now_ms(front);
    if (now_ms >= settings->measure_at_ms) {
        settings->memory_used = unshrinkable_size(front->metrics);
        settings->measure_at_ms = now_ms + MEASURE_EVERY_MS;
    }
    return settings->memory_used > settings->memory_max;
}
