/* A stored value that changes without anybody noticing, and what a cluster owes then.
 *
 * One row of one machine's state is changed past its checksum, twice a run at most, where replicas
 * compare checksums. The row is of a key, and what changes is its version, which no client of the
 * simulator looks at: nobody is told anything wrong, and nothing else comes to differ because of
 * it. The machine counts as damaged (sim/fault/budget) until the row is as it was or has been
 * written anew. It must be found: a run does not converge before. Only that machine may ever be
 * fenced, and a fenced replica answers no local read.
 *
 * Leaderless copies lose a version, have another value, or have one again that was deleted, in keys
 * that no client reads. They have to set that right, or report that no majority agrees; and a copy
 * that was never wrong may never find anything to be set right.
 *
 * A leader that is not found yet may spread the row in a snapshot. What a majority has nobody can
 * find wrong; so the row is put right then, wherever it comes from a snapshot, and the fault has
 * not happened. Likewise a lost version is put back into a copy that has missed it by taking the
 * state of the damaged one: with two wrong copies no majority may agree.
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
/* One more on the same replica and its node would stop, as it should. */
#define CORRUPTION_MAX 2

/* What has changed; an empty value is none. Owned. */
struct corruption_row {
    struct buf key; /* Of the storage engine. */
    struct buf right;
    struct buf wrong;
};

struct silent_corruption {
    struct corruption_row rows[CORRUPTION_MAX];
    size_t row_count; /* The last one is that of `node`. */
    node_id node;     /* NODE_NONE = it is over, or has not begun. */
    group_id group;
    uint64_t asked_at_us; /* When a leader was asked last to hand over. */
};

void corruption_deinit(struct silent_corruption *silent);
/* The fault; a machine whose replica is fenced may lose power soon after. */
void fault_silent(struct world *world);
void fault_silent_end(struct world *world, uint64_t node);
/* True while the state of that replica is not what it should be, and may be so. */
bool corruption_is_on(const struct world *world, const struct host *host, group_id group);
bool corruption_is_anywhere(const struct world *world);
/* In a replica of a leaderless keyspace. Those are compared only while all are there, so that none
 * may be lost meanwhile. */
bool corruption_is_in_copy(const struct world *world);
/* After a turn, before the state is looked at. */
void corruption_observe(struct host *host);
/* Now and then: is what a copy had lost there again? */
void corruption_compare(struct world *world);
/* A copy has found something to be set right: rightly so? */
void corruption_check_copies(struct host *host);
/* A replica is fenced: rightly so? */
void corruption_check_quarantine(struct host *host, const struct replica *replica);
/* Without writes nobody compares. When nothing has been found for a while leaders hand over, and
 * the new ones begin a round. */
void corruption_speed_up_repair(struct world *world);

#endif
