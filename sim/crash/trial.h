/* A trial tests one crash state: a node starts on it, is checked, continues working, and is crashed
 * once more.
 *
 * For every state that a crash may leave (docs/internals/sim-use.md, Crash states), the node must
 * start. Its identity, term, vote and entries must be what it had promised, with nothing added. Its
 * state must be that of its applied index. And it must be able to continue: take part in its
 * cluster, commit new entries, and hold all of them after another power loss or kill.
 */
#ifndef Q_SIM_CRASH_TRIAL_H
#define Q_SIM_CRASH_TRIAL_H

#include "sim/crash/rig.h"

/* The point of a crash, and what was promised before it. All pointers are borrowed. */
struct trial_crash {
    const struct rig *before; /* The crashed rig, whose ledgers hold the promises. */
    size_t at;
    bool was_killed;
    const struct crash_chain *histories[CRASH_GROUPS_MAX]; /* What the cluster has committed. */
    const struct cluster_genesis *map; /* The peers' map; NULL = no peer has one. */
};

struct trial {
    struct trial_crash crash;
    struct crash_machine *machine;
    struct rig rig;
    size_t first; /* The node's startup is operations [first, end) of the machine's tape. */
    size_t end;
    /* By group: the version of the crash's ledger that the node holds, and what was applied at the
     * start. */
    size_t found[CRASH_GROUPS_MAX];
    raft_index applied[CRASH_GROUPS_MAX];
    struct violation violation;
};

/* Starts a node on `tape`, which is taken over, and checks what the node holds. Always end with
 * trial_deinit, even after a violation. `starts` goes into the node's random seed, so that
 * processes differ. */
void trial_init(struct trial *trial,
                struct tape *tape,
                const struct trial_crash *crash,
                const struct rig_options *options,
                uint64_t starts);
void trial_deinit(struct trial *trial);
/* Lets the node work on, crashes it, and starts it again. The crash is a power failure or, if
 * `is_kill`, a kill that leaves the page cache. Call only if there is no violation yet. */
void trial_continue(struct trial *trial, bool is_kill);

#endif
