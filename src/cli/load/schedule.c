#include "cli/load/schedule.h"

#define SECOND_US 1000000

uint64_t schedule_due_us(const struct schedule *schedule)
{
    return schedule->start_us + schedule->next * SECOND_US / schedule->rate;
}

uint64_t schedule_give_up(struct schedule *schedule,
                          uint64_t end_us,
                          uint64_t now_us,
                          struct latencies *latencies)
{
    const uint64_t first = schedule->next;
    const uint64_t all =
        ((end_us - schedule->start_us) * schedule->rate + SECOND_US - 1) / SECOND_US;
    const uint64_t per_ms = schedule->rate / 1000 + 1;
    while (schedule->next < all) {
        const uint64_t count = all - schedule->next < per_ms ? all - schedule->next : per_ms;
        latencies_add(latencies, now_us - schedule_due_us(schedule), count);
        schedule->next += count;
    }
    return schedule->next - first;
}
