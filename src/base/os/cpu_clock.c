#include "base/os/cpu_clock.h"

#include <time.h>

uint64_t cpu_clock_us(pthread_t thread)
{
    clockid_t clock = 0;
    struct timespec used;
    if (pthread_getcpuclockid(thread, &clock) != 0 || clock_gettime(clock, &used) != 0) {
        return 0;
    }
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}

uint64_t cpu_clock_ms(pthread_t thread)
{
    return cpu_clock_us(thread) / 1000;
}
