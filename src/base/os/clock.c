#include "base/os/clock.h"

#include <time.h>

/* `unit_ns` divides a second. */
static inline uint64_t read_clock(clockid_t clock, uint64_t unit_ns)
{
    struct timespec now;
    (void)clock_gettime(clock, &now); /* Cannot fail for these clocks. */
    return (uint64_t)now.tv_sec * (1000000000 / unit_ns) +
           (uint32_t)now.tv_nsec / (uint32_t)unit_ns;
}

uint64_t clock_monotonic_ms(void)
{
    return read_clock(CLOCK_BOOTTIME, 1000000);
}

uint64_t clock_monotonic_us(void)
{
    return read_clock(CLOCK_BOOTTIME, 1000);
}

uint64_t clock_wall_ms(void)
{
    return read_clock(CLOCK_REALTIME, 1000000);
}
