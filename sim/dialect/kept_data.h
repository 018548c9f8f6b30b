/* Checks that a leaderless write survives as long as one disk has it.
 *
 * The checker reads the replicas' stored versions: after each request, when a node stops, and
 * before a disk is destroyed. For each key it remembers the newest version, which the converged
 * cluster then *owes*: it must hold that version or a later one. Only the destruction of a disk
 * lowers that debt, to the newest version on the other disks. So no removal excuses a lost write or
 * an undone deletion. A value keeps the stamp with which it was first read, so that storing it
 * again under a later one does not pass for a later write.
 *
 * A move ends before the old replica is deleted. If a shard's only replica is destroyed in between,
 * the old one cannot know that, so it does not owe the versions that it had passed on, unless
 * the shard returns to it.
 */
#ifndef Q_SIM_DIALECT_KEPT_DATA_H
#define Q_SIM_DIALECT_KEPT_DATA_H

#include "core/leaderless/vector.h"
#include "sim/check/models/write_order.h"
#include "sim/world/limits.h"

struct testbed;

struct kept_version {
    struct dot stamp; /* Zeroed = there is none. */
    uint32_t value;   /* ORDER_ABSENT for a deletion. */
};

/* Zeroed at the start of each round. */
struct kept_data {
    struct kept_version disks[SIM_NODES_MAX + 1][ROUND_KEYS]; /* By host, as last read. */
    struct kept_version owed[ROUND_KEYS];
    struct dot passed_on[SIM_NODES_MAX + 1][ROUND_KEYS]; /* To a replica that was destroyed. */
    struct kept_version first_read[ORDER_OPS_MAX];       /* By value, modulo the length. */
};

/* Reads the key on all hosts that run. */
void kept_data_note_key(struct testbed *bed, uint32_t key);
/* Reads all keys. Call it before a node stops, or is cut off. */
void kept_data_note_all(struct testbed *bed);
/* The host's disk is destroyed, or will never be seen again. */
void kept_data_destroy(struct testbed *bed, node_id place);
/* Call it at the end of a round, when the cluster has converged. */
void kept_data_check(struct testbed *bed);

#endif
