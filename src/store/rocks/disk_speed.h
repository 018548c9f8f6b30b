/* Detects whether reads wait for a slow disk or are served by the kernel's page cache.
 *
 * A read was slow if it took long and its thread slept meanwhile. Time alone would also count a
 * thread that was preempted.
 *
 * After a slow read, reads are handed off to other threads, which costs several times as much as a
 * read from the page cache. Handoffs continue only while the time that reads have waited exceeds
 * their cost, so one stray wait, for a page or a lock, slows few reads down.
 */
#ifndef Q_STORE_ROCKS_DISK_SPEED_H
#define Q_STORE_ROCKS_DISK_SPEED_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Shared by all threads. Zeroed: the disk is fast. */
struct disk_speed {
    _Atomic uint64_t slow_until_us; /* 0 = it is not slow. */
    _Atomic uint64_t credit_us;     /* Time that reads have waited, less the cost of handoffs. */
};

/* One per thread. Zeroed before its first read. */
struct read_timer {
    uint64_t at_us; /* When the last read began or ended. */
    long sleeps;    /* The thread's count of sleeps when the read began. */
};

void read_timer_begin(struct read_timer *timer);
void read_timer_end(struct read_timer *timer, struct disk_speed *speed);
/* Counts a read that was handed to another thread. */
void disk_speed_note_handoff(struct disk_speed *speed);
bool disk_speed_is_slow(struct disk_speed *speed);

#endif
