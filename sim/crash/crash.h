/* Enumerates crash states: each workload is crashed at every disk operation, and a node is started
 * on every state that the crash may leave (trial.h).
 *
 * A "cut" is one such crash: a point in the workload, and the fate of each unsynced operation. If
 * two cuts leave the same disk state, it is tried only once, unless the node had made more promises
 * (votes, acknowledgements) by the second cut. For one state in every `again` (crash_options), the
 * node is also crashed at each disk operation of its startup (level 2). One in every `again` of the
 * resulting states is treated that way once more (level 3).
 */
#ifndef Q_SIM_CRASH_CRASH_H
#define Q_SIM_CRASH_CRASH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct crash_workload;
struct violation;

#define CRASH_DEPTH         3
#define CRASH_AGAIN_DEFAULT 16
#define CRASH_NO_CUT        UINT64_MAX

struct crash_options {
    uint64_t seed;
    uint64_t limit;       /* First-level states per workload, spread evenly; 0 = all. */
    uint64_t again;       /* 0 = no crashes during recovery. */
    uint64_t only_cut;    /* Try only this first-level cut; CRASH_NO_CUT = all. */
    const char *workload; /* NULL = all workloads. */
    uint32_t jobs;
    bool verbose;
    bool stop_at_violation;
};

/* The position of an enumeration: the number of the current cut, from 0, at each of `depth`
 * levels. */
struct crash_place {
    uint64_t cuts[CRASH_DEPTH];
    size_t depth;
};

struct crash_result {
    uint64_t operations; /* Disk operations of the workload that were crash points. */
    uint64_t cuts[CRASH_DEPTH];
    uint64_t states; /* Distinct states of all levels together. */
    uint64_t recoveries[CRASH_DEPTH];
    uint64_t violations;
    uint64_t hash;
};

/* Enumerates one workload in this process, and prints violations. Keeps `place` up to date, so that
 * the parent can report where the process died. */
void crash_enumerate(const struct crash_workload *workload,
                     const struct crash_options *options,
                     struct crash_place *place,
                     struct crash_result *result);
/* Prints a violation and the command that replays it. */
void crash_print_violation(const struct crash_workload *workload,
                           const struct crash_options *options,
                           const struct crash_place *place,
                           const struct violation *violation);

/* Runs the chosen workloads, each in its own process, so that a dying process is reported too.
 * Prints a table and a last line: states=N recoveries=N workloads=N violations=N hash=X. Returns
 * the exit status: 0 clean, 1 a violation, 2 no such workload. */
int crash_campaign(const struct crash_options *options);

#endif
