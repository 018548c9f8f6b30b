#include "front/memory_limit.h"

#include "base/min_max.h"
#include "front/session/session.h"
#include "front/stats/metrics.h"

#define MEASURE_EVERY_MS 100

bool memory_limit_is_reached(struct front *front)
{
    struct settings *settings = &front->settings;
    if (settings->memory_max == 0 || front->metrics == NULL ||
        front->metrics->process_usage == NULL) {
        return false;
    }
    const uint64_t now_ms = front->env->monotonic_ms(front->env->context);
    if (now_ms >= settings->measure_at_ms) {
        const struct metrics *metrics = front->metrics;
        const uint64_t shrinkable =
            metrics->shrinkable_memory != NULL ? metrics->shrinkable_memory(metrics->context) : 0;
        settings->memory_used = minus_u64(metrics->process_usage().allocated_bytes, shrinkable);
        settings->measure_at_ms = now_ms + MEASURE_EVERY_MS;
    }
    return settings->memory_used > settings->memory_max;
}
