#include "store/rocks/disk_speed.h"

#include "base/os/clock.h"

#include <sys/resource.h>

/* A faster read is not worth handing off to another thread. */
#define SLOW_READ_US 250
/* The disk counts as slow for at most this time after a slow read. */
#define SLOW_FOR_US 5000000
/* Approximate CPU time of handing off one read. */
#define HANDOFF_US 25
/* Caps `credit_us`, so that handoffs end within a thousand reads once the disk is fast again. */
#define CREDIT_MAX_US ((uint64_t)1000 * HANDOFF_US)
/* A thread is assumed not to sleep between two reads this close together, which saves a system
 * call. */
#define NO_SLEEP_US 20

static long sleeps_of_thread(void)
{
    struct rusage used = {0};
    (void)getrusage(RUSAGE_THREAD, &used); /* Cannot fail. */
    return used.ru_nvcsw;
}

static void change_credit(struct disk_speed *speed, uint64_t added_us, uint64_t spent_us)
{
    uint64_t before = atomic_load(&speed->credit_us);
    uint64_t after = 0;
    do {
        after = before + added_us > spent_us ? before + added_us - spent_us : 0;
        after = after < CREDIT_MAX_US ? after : CREDIT_MAX_US;
    } while (!atomic_compare_exchange_weak(&speed->credit_us, &before, after));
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
    /* While the disk counts as slow, a wait below SLOW_READ_US is enough to extend that state. */
    const uint64_t least_us = disk_speed_is_slow(speed) ? 2 * HANDOFF_US : SLOW_READ_US;
    if (took_us >= least_us && sleeps_of_thread() != timer->sleeps) {
        change_credit(speed, took_us, 0);
        atomic_store(&speed->slow_until_us, now_us + SLOW_FOR_US);
    }
    timer->at_us = took_us > NO_SLEEP_US ? 0 : now_us;
}

void disk_speed_note_handoff(struct disk_speed *speed)
{
    change_credit(speed, 0, HANDOFF_US);
}

bool disk_speed_is_slow(struct disk_speed *speed)
{
    uint64_t until_us = atomic_load(&speed->slow_until_us);
    return until_us != 0 && atomic_load(&speed->credit_us) > 0 &&
           (clock_monotonic_us() < until_us ||
            !atomic_compare_exchange_strong(&speed->slow_until_us, &until_us, 0));
}
