#include "store/disk_speed.h"

#include "base/os/clock.h"

#include <sys/resource.h>

/* A read that takes less is not worth the trip to another thread. */
#define SLOW_READ_US 250
/* At worst one read in this time waits in the loop. */
#define SLOW_FOR_US 5000000
/* A thread hardly sleeps between two reads that are so close; that saves a system call. */
#define NO_SLEEP_US 20

static long sleeps_of_thread(void)
{
    struct rusage used = {0};
    (void)getrusage(RUSAGE_THREAD, &used); /* It cannot fail for this thread. */
    return used.ru_nvcsw;
}

void read_timer_begin(struct read_timer *timer)
{
    const uint64_t now_us = clock_monotonic_us();
    if (now_us - timer->at_us > NO_SLEEP_US) {
        timer->sleeps = sleeps_of_thread();
    }
    timer->at_us = now_us;
}

void read_timer_end(struct read_timer *timer, struct disk_speed *speed)
{
    const uint64_t now_us = clock_monotonic_us();
    const uint64_t took_us = now_us - timer->at_us;
    if (took_us >= SLOW_READ_US && sleeps_of_thread() != timer->sleeps) {
        atomic_store(&speed->slow_until_us, now_us + SLOW_FOR_US);
    }
    timer->at_us = took_us > NO_SLEEP_US ? 0 : now_us;
}

bool disk_speed_is_slow(struct disk_speed *speed)
{
    uint64_t until_us = atomic_load(&speed->slow_until_us);
    return until_us != 0 && (clock_monotonic_us() < until_us ||
                             !atomic_compare_exchange_strong(&speed->slow_until_us, &until_us, 0));
}
