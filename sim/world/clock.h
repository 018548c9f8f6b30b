/* The clocks of one simulated machine: a monotonic clock with offset and drift, and a wall clock
 * with jumps.
 *
 * The monotonic clock never goes back, but stands still while the machine is suspended. The wall
 * clock may jump, stand still, or go back between two readings. World time is the simulator's exact
 * time in microseconds, which no node ever sees.
 */
#ifndef Q_SIM_WORLD_CLOCK_H
#define Q_SIM_WORLD_CLOCK_H

#include "base/prng.h"

struct sim_clock {
    uint64_t boot_us;    /* Monotonic reading at `origin_us` and before. */
    uint64_t origin_us;  /* World time of the boot, or of the last change to the clock. */
    uint64_t resumed_us; /* World time at which the last suspension ends; 0 = there was none. */
    int32_t drift_ppm;
    int64_t wall_offset_ms;
    int64_t wall_hour_ms;    /* Temporary error of plus or minus one hour. */
    uint64_t wall_stands_ms; /* The reading of a stopped wall clock; 0 = it runs. */
    uint32_t wall_jitter_ms; /* Each reading is up to this much too early. */
};

/* The reading of a correct wall clock at world time 0: 2026-01-01. */
#define SIM_WALL_BASE_MS UINT64_C(1767225600000)

/* Restarts the monotonic clock at a random reading, as a reboot restarts CLOCK_BOOTTIME. The drift
 * is kept. */
void sim_clock_boot(struct sim_clock *clock, struct prng *prng, uint64_t now_us);
/* Changes the rate of the monotonic clock from `now_us` on. */
void sim_clock_set_drift(struct sim_clock *clock, uint64_t now_us, int32_t drift_ppm);
/* Stops the monotonic clock until `until_us`. A second call with an earlier time shortens the
 * suspension. */
void sim_clock_suspend(struct sim_clock *clock, uint64_t now_us, uint64_t until_us);
uint64_t sim_clock_monotonic_ms(const struct sim_clock *clock, uint64_t now_us);
uint64_t sim_clock_wall_ms(const struct sim_clock *clock, struct prng *prng, uint64_t now_us);
/* Returns the first world time at which the monotonic clock, at its current rate, reads at least
 * `deadline_ms`. A deadline of UINT64_MAX gives UINT64_MAX. */
uint64_t sim_clock_world_us(const struct sim_clock *clock, uint64_t deadline_ms);

#endif
