/* Declares the functions that begin and end each class of fault, and their helpers. faults.c
 * schedules them.
 *
 * Each fault picks its own target. It may find none, and then does nothing.
 */
#ifndef Q_SIM_FAULT_KINDS_H
#define Q_SIM_FAULT_KINDS_H

#include "sim/world/world.h"

/* Records that the current fault found no target, so that it does not count as having happened. */
void fault_found_nothing(struct world *world);
/* Returns a random node. In a third of the cases it prefers a leader, where faults hurt most. */
node_id fault_pick_node(struct world *world);
/* Draws a machine. Returns NULL unless its process is up and not paused. */
struct host *fault_pick_host(struct world *world);
/* Schedules this class's end function, with the argument `what`, after `takes_us`. */
void fault_ends_after(struct world *world,
                      enum fault_class class,
                      uint64_t takes_us,
                      uint64_t what);
/* Draws how long a fault lasts: mostly short, at most 20 s. */
uint64_t fault_draw_length(struct world *world);

/* links.c: */
void fault_partition(struct world *world);
void fault_partition_end(struct world *world, uint64_t number);
void fault_one_way(struct world *world);
void fault_bridge(struct world *world);
void fault_link(struct world *world);
void fault_flap(struct world *world);
void fault_clog(struct world *world);
void fault_reset(struct world *world);
/* Returns a partition that blocks nothing yet, or NULL if there are too many. Fill in what it
 * blocks and whether it resets connections, then call faults_partition_begin. `takes_us` may be
 * FOREVER. */
struct partition *faults_partition_new(struct world *world);
void faults_partition_begin(struct world *world, struct partition *partition, uint64_t takes_us);
/* Like faults_partition_begin, but the links go up and down with a random period. */
void faults_flap(struct world *world, struct partition *partition, uint64_t takes_us);

/* frames.c: */
void fault_half_open(struct world *world);
void fault_half_open_end(struct world *world, uint64_t what);
void fault_cut(struct world *world);
void fault_foreign(struct world *world);
void fault_bandwidth(struct world *world);
void fault_bandwidth_end(struct world *world, uint64_t what);

/* machines.c: */
void fault_kill(struct world *world);
void fault_power(struct world *world);
void fault_power_all(struct world *world);
void fault_kill_all(struct world *world);
void fault_pause(struct world *world);
void fault_suspend(struct world *world);
void fault_starved(struct world *world);
void fault_starved_end(struct world *world, uint64_t node);
void fault_resign(struct world *world);

/* restarts.c: */
void fault_stop(struct world *world);
void fault_stop_end(struct world *world, uint64_t what);
/* Stops the process gracefully, and keeps it down for `down_us`. */
void faults_stop(struct host *host, uint64_t down_us);
void fault_rolling(struct world *world);
void fault_rolling_end(struct world *world, uint64_t what);
void fault_crash_loop(struct world *world);
void fault_crash_loop_end(struct world *world, uint64_t what);
/* Crashes the process now, and `times` more times soon after each start. `times` may be
 * CRASHES_FOREVER. */
void faults_loop_crashes(struct host *host, uint32_t times);

/* stale_messages.c: */
void fault_stale_leader(struct world *world);
void fault_stale_leader_pause(struct world *world, uint64_t what);
void fault_redeliver(struct world *world);
void fault_redeliver_end(struct world *world, uint64_t what);

/* permanent.c: with the option `permanent`, breaks a minority for good after the other faults have
 * healed. */
void faults_stay(struct world *world);

/* clocks.c: */
void fault_clock(struct world *world);
void fault_clock_end(struct world *world, uint64_t node);
void fault_clock_freeze(struct world *world);
void fault_clock_freeze_end(struct world *world, uint64_t node);
void fault_clock_jitter(struct world *world);
void fault_clock_jitter_end(struct world *world, uint64_t node);
void fault_clock_drift(struct world *world);

/* disks.c: */
void fault_disk_slow(struct world *world);
void fault_disk_error(struct world *world);
void fault_disk_full(struct world *world);
void fault_disk_full_end(struct world *world, uint64_t node);
void fault_disk_hung(struct world *world);
void fault_disk_hung_end(struct world *world, uint64_t node);
void fault_disk_read(struct world *world);

/* disk_damage.c: */
void fault_rot(struct world *world);
void fault_lost(struct world *world);
void fault_misdirect(struct world *world);
void fault_files(struct world *world);
void fault_engine_rot(struct world *world);
void fault_wipe(struct world *world);
void fault_damage_end(struct world *world, uint64_t node);
void fault_backup(struct world *world);
void fault_backup_end(struct world *world, uint64_t node);
void fault_swap(struct world *world);
/* Whether the machine may get this damage now. */
bool fault_may_damage(const struct host *host, enum damage_kind kind);

/* last_batch.c: */
void fault_last_batch(struct world *world);
void fault_last_batch_end(struct world *world, uint64_t what);

#endif
