/* Injects silent corruption, a stored value that changes without any error, and checks that the
 * cluster finds and repairs it.
 *
 * In runs where replicas compare checksums, one row of one machine's state is changed below the
 * engine's own checksum, at most twice per run. In a Raft shard the change is to a key's version,
 * which no simulated client reads, so no reply is wrong and nothing else diverges. The machine
 * counts as damaged (budget.h) until the row is restored or rewritten. The corruption must be
 * found: the run does not converge before that. Only that machine may ever be quarantined, and a
 * quarantined replica answers no local read.
 *
 * A leaderless replica (a "copy") loses a version, gets another value, or regains a deleted one, in
 * a key that no client reads. The replicas must repair that, or report that no majority agrees. A
 * copy that was never wrong must never find anything to repair.
 *
 * A corrupt leader may spread the row in a snapshot before it is found. Comparing replicas cannot
 * detect a wrong row that a majority holds. So the simulator then restores the row wherever a
 * snapshot brought it, and the fault does not count. It also restores a lost version in a copy that
 * has taken over the corrupt copy's state, because with two wrong copies no majority may agree.
 */
#ifndef Q_SIM_FAULT_SILENT_CORRUPTION_H
#define Q_SIM_FAULT_SILENT_CORRUPTION_H

#include "base/ids.h"
#include "base/os/buf.h"

#include <stdbool.h>

struct world;
struct host;
struct replica;

/* Keys of leaderless keyspaces that no client reads begin with this. */
#define CORRUPTION_UNREAD_KEYS 'x'
/* The most corruptions in a run. A node stops itself if one replica is found corrupt a third
 * time. */
#define CORRUPTION_MAX 2

/* A corrupted row, with its correct and its wrong value. An empty value means that the row is
 * absent. The buffers are owned. */
struct corruption_row {
    struct buf key; /* The row's key in the storage engine. */
    struct buf right;
    struct buf wrong;
};

struct silent_corruption {
    struct corruption_row rows[CORRUPTION_MAX];
    size_t row_count; /* The last row is the one on `node`. */
    node_id node;     /* The corrupt node; NODE_NONE = none at present. */
    group_id group;
    uint64_t asked_at_us; /* When corruption_speed_up_repair last acted. */
};

void corruption_deinit(struct silent_corruption *silent);
/* fault_silent corrupts a row. fault_silent_end cuts the power of a machine soon after its replica
 * was quarantined. */
void fault_silent(struct world *world);
void fault_silent_end(struct world *world, uint64_t node);
/* Whether that replica currently has an injected corruption. */
bool corruption_is_on(const struct world *world, const struct host *host, group_id group);
bool corruption_is_anywhere(const struct world *world);
/* Whether a leaderless replica is corrupt. Leaderless replicas are compared only while all are
 * present, so none may be lost meanwhile. */
bool corruption_is_in_copy(const struct world *world);
/* Call after a turn, before the node's state is checked. */
void corruption_observe(struct host *host);
/* Call periodically. Ends the corruption if a leaderless replica has regained its lost row. */
void corruption_compare(struct world *world);
/* Checks that a node finds leaderless keys to repair only if its replicas were ever wrong. */
void corruption_check_copies(struct host *host);
/* Checks that a quarantined replica was once wrong, and that it answers no local read. */
void corruption_check_quarantine(struct host *host, const struct replica *replica);
/* Provokes a comparison of replicas, which does not happen without writes. If the corruption has
 * not been found for a while, Raft leaders resign so that new ones begin a checksum round, or the
 * corrupt leaderless node restarts. */
void corruption_speed_up_repair(struct world *world);

#endif
