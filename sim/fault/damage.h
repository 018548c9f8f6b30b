/* Injects disk damage, and checks how a node behaves when it starts on a damaged disk.
 *
 * DESIGN
 *
 * All such faults strike while the machine is off. What a disk did wrong earlier (a lost or
 * misplaced write) shows at the next start at the earliest, because until then the page cache hides
 * it. So a fault crashes its machine and records what the next start will find. The disk is changed
 * just before that start, and the undamaged disk is kept. The allowed outcomes are:
 * - The start fails and names a file. The machine stays down.
 * - The node starts with all its promises (durable Raft terms, votes and log entries). No harm was
 *   done.
 * - The node has forgotten a promise that a running process (a "witness") has heard. At each start
 *   it must stay silent and stop itself within 2 s.
 * - The node has forgotten a promise, but no witness is left. That is undetectable, so the
 *   undamaged disk is put back, and the fault does not count.
 * - The node has lost only the last batch of its log. It goes on without a witness (last_batch.h).
 * - On another node's disk, the start must fail and say so. The machine then gets its own disk
 *   back.
 * - On an empty disk, the node must run, report the problem, and take no part in the cluster.
 *
 * A machine that has rightly refused to run is "condemned". It usually gets its undamaged disk back
 * after a while, as its error message tells the operator to do, and the cluster must then accept it
 * again. Some condemned machines stay down for the rest of the run.
 *
 * So that the witnesses can be asked, the machine starts only once the other nodes are up and
 * connected, and no fault begins until the outcome has been checked.
 */
#ifndef Q_SIM_FAULT_DAMAGE_H
#define Q_SIM_FAULT_DAMAGE_H

#include "base/bytes.h"
#include "base/ids.h"
#include "base/prng.h"
#include "core/raft/raft.h"
#include "sim/world/limits.h"

struct disk;
struct engine;
struct host;
struct raft_message;
struct world;

enum damage_kind {
    DAMAGE_NONE,
    DAMAGE_ROT,        /* A bit of a file has flipped. */
    DAMAGE_LOST,       /* A synced write never reached the disk. */
    DAMAGE_MISDIRECT,  /* A synced write reached the wrong place. */
    DAMAGE_FILES,      /* A file or directory is missing or short, or the engine's state is old. */
    DAMAGE_ENGINE,     /* Reads of a part of the state fail their checksum. */
    DAMAGE_BACKUP,     /* The whole disk is an old copy. */
    DAMAGE_WIPE,       /* The disk is empty. */
    DAMAGE_SWAP,       /* The disk is a copy of another machine's. */
    DAMAGE_LAST_BATCH, /* The log's last batch is damaged (last_batch.h). */
    DAMAGE_KINDS
};

enum damage_watch {
    WATCH_NOTHING,
    WATCH_STALE,    /* The node has forgotten what a witness knows. */
    WATCH_NONMEMBER /* The node's directory is new, so it must take no part. */
};

/* The highest promise of one node that another node's current process has heard. */
struct heard_promise {
    raft_term term;
    raft_index index;
};

struct damage {
    enum damage_kind next; /* What the next start finds. */
    enum damage_kind done; /* What a start has found. */
    struct prng prng;      /* Used only by this fault, not by the rest of the run. */
    node_id other;         /* DAMAGE_SWAP: the owner of the other disk. */
    uint32_t put_off;      /* How often the start was postponed for the other nodes. */
    enum damage_watch watch;
    uint64_t check_due_us; /* Deadline for the watched node to stop, or to report the problem. */
    uint32_t stops;        /* How often the node has found its disk outdated and stopped itself. */
    bool forgot[SIM_GROUPS_MAX]; /* WATCH_STALE: groups with forgotten promises. */
    /* The node has been active on the damaged disk, so `own_disk` is outdated. */
    bool has_taken_part;
    /* Owned. */
    struct disk *old_disk; /* BACKUP, FILES: a copy taken earlier. */
    struct engine *old_engine;
    /* The node's promises at the time of the copy. */
    struct heard_promise old_promises[SIM_GROUPS_MAX];
    struct disk *own_disk; /* The undamaged disk. */
    struct engine *own_engine;
};

/* ---- called by the faults in disk_damage.c ---- */

/* Crashes the machine, so that its next start finds this damage. The machine must be up. */
void damage_begin(struct host *host, enum damage_kind kind);
/* Keeps a copy of the disk and the engine, for DAMAGE_BACKUP and DAMAGE_FILES. */
void damage_take_copy(struct host *host);
/* Whether the node has promised something since the copy was taken. */
bool damage_copy_is_old(const struct host *host);
/* Puts the undamaged disk back, as an operator would, if the machine is condemned. */
void damage_repair(struct host *host);
/* Stops all condemned machines that are still running. */
void damage_clear_away(struct world *world);
/* Whether a damaged machine is being checked, so that no fault may begin. */
bool damage_needs_calm(const struct world *world);

/* ---- called by sim/world/host ---- */

/* Returns false if the other nodes are not ready yet; the caller tries again later. */
bool damage_may_start(struct host *host);
/* Applies pending damage. Call when the machine has power, but no process yet. */
void damage_before_start(struct host *host);

/* Returns true if the damage justifies the failed start, and then decides what becomes of the
 * machine. Otherwise the caller checks the failure like any other. */
bool damage_start_failed(struct host *host, int err, const char *error);
/* Call when the process is up and has sent nothing yet. If it returns false, the caller must stop
 * the process and undo the damage. */
bool damage_started(struct host *host);
/* Gives the machine its undamaged disk back. No process may be running on it. */
void damage_undo(struct host *host);
/* Call after each turn. */
void damage_observe(struct host *host);
/* Call when the node sends a Raft message of that group. */
void damage_sends_raft(struct host *host, group_id group);
/* Call when the node has accepted a Raft message of that group from `from`. */
void damage_heard(struct host *host,
                  group_id group,
                  node_id from,
                  const struct raft_message *message);
/* Call when the process stops itself. Returns true if this module has accounted for the stop. */
bool damage_stopped(struct host *host, int err, const char *error);
/* Whether the replica has forgotten promises, so that the ordinary checkers do not apply to it. */
bool damage_is_checked_here(const struct host *host, group_id group);
void damage_deinit(struct host *host);

#endif
