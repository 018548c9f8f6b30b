#include "front/memory_limit.h"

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
        settings->memory_used = front->metrics->process_usage().allocated_bytes;
        settings->measure_at_ms = now_ms + MEASURE_EVERY_MS;
    }
    return settings->memory_used > settings->memory_max;
}
