/* Turns the log's sync times into the share of the time in which background work may use the disk.
 *
 * The share is halved after each interval in which syncs were much slower than usual, and grows
 * steadily otherwise. It is a share of time instead of a byte rate, so it needs no estimate of the
 * disk's speed, and its minimum bounds how much longer any job takes.
 */
#ifndef Q_BASE_RESOURCES_DISK_ALLOWANCE_H
#define Q_BASE_RESOURCES_DISK_ALLOWANCE_H

#include <stdint.h>

#define DISK_ALLOWANCE_PERCENT_MIN 20

/* Zeroed: background work may use the disk all the time. */
struct disk_allowance {
    uint64_t usual_us; /* The time of an undisturbed sync; 0 = unknown. */
    uint64_t interval_began_ms;
    uint64_t fastest_us; /* The fastest sync of this interval; 0 = it has had none. */
    uint64_t total_us;   /* Total time of this interval's syncs. */
    uint64_t slow_us;    /* Total time of this interval's slow syncs. */
    uint64_t cut_at_ms;  /* When the share was last halved. */
    unsigned withheld;   /* 100 minus the share at that time. */
};

/* Records a write and sync of the log that has just ended. `now_ms` never goes back. */
void disk_allowance_note_sync(struct disk_allowance *allowance, uint64_t now_ms, uint64_t took_us);
/* From DISK_ALLOWANCE_PERCENT_MIN to 100. */
unsigned disk_allowance_percent(const struct disk_allowance *allowance, uint64_t now_ms);

/* How long to rest after `worked`, in the same unit, to work for `percent` of the time. */
static inline uint64_t disk_allowance_rest(unsigned percent, uint64_t worked)
{
    return worked * (100 - percent) / percent;
}

#endif
