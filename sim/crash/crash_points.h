/* Enumerates the ways ("cuts") in which a machine may crash along a tape, which is its recorded
 * sequence of disk operations (tape.h).
 *
 * A point of the tape lies before its first operation and after each one. An operation is
 * outstanding until it is synced. The cuts at each point are:
 * - The process is killed, and the engine keeps any prefix of its unflushed batches.
 * - The power fails, and each outstanding operation is kept or lost. All combinations are tried if
 *   there are at most CRASH_POINTS_COMBINATIONS_MAX. Otherwise CRASH_POINTS_RANDOM random ones are,
 *   and the corner cases: all, none, all but one, only one.
 * - The newest outstanding write is torn: at each byte if it is at most a sector long, else at each
 *   sector boundary and at CRASH_POINTS_TEARS random bytes. Each tear is tried once with everything
 *   else kept, and once with all other data lost.
 * - If the newest write has several sectors, any subset of them is kept: every subset if there are
 *   at most CRASH_POINTS_SECTORS_MAX sectors, else CRASH_POINTS_SECTOR_SETS random ones.
 *
 * In sampling mode, each point gets one kill, a power failure that keeps all, one that keeps
 * nothing, and CRASH_POINTS_SAMPLE random ones, torn or not.
 */
#ifndef Q_SIM_CRASH_CRASH_POINTS_H
#define Q_SIM_CRASH_CRASH_POINTS_H

#include "base/prng.h"
#include "sim/crash/tape.h"

/* 2^12 subsets, each with lost writes extending their files or not. */
#define CRASH_POINTS_COMBINATIONS_MAX 8192
#define CRASH_POINTS_RANDOM           256
#define CRASH_POINTS_TEARS            64
#define CRASH_POINTS_SECTORS_MAX      6
#define CRASH_POINTS_SECTOR_SETS      64
#define CRASH_POINTS_SAMPLE           2

struct crash_points {
    struct tape_cursor cursor;
    struct prng prng;
    bool is_sample;
    size_t end; /* Last point. */
    /* The remaining fields describe the cursor's current point. */
    bool is_counted;
    size_t newest;  /* Place of the newest outstanding write in cursor.pending; SIZE_MAX = none. */
    bool has_sizes; /* Some outstanding write makes its file longer. */
    uint64_t kills;
    uint64_t combinations; /* CRASH_POINTS_COMBINATIONS_MAX + 1 = too many. */
    uint64_t subsets;
    uint64_t tears;
    uint64_t sector_sets;
    uint64_t next; /* Number of the next cut of this point. */
};

/* Enumerates the points [first, end] of a tape. The tape is borrowed and must not change
 * meanwhile. */
void crash_points_init(
    struct crash_points *cuts, const struct tape *tape, size_t first, size_t end, uint64_t seed);
/* Switches to sampling mode. */
void crash_points_sample(struct crash_points *cuts);
void crash_points_deinit(struct crash_points *cuts);
/* Produces the next cut, which is at point cuts->cursor.at. Returns false at the end. */
bool crash_points_next(struct crash_points *cuts, struct tape_cut *out_cut);

#endif
