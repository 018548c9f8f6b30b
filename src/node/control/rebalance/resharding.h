/* Slot migration: during a reshard, a shard's leader moves keys to their new shards
 * (db/machine/migration/slot_ownership.h).
 *
 * Blocking writes for the whole transfer would take too long, and a key must never be writable in
 * two shards. So slots move in batches, each in four steps:
 *
 * 1. Copy: the rows go to the target shards while writes continue (copy_sender.h).
 * 2. Freeze: once the slots are unlocked (lock_drain.h), an entry in the source's log stops
 *   writes to them.
 * 3. Give: the last changes go to the targets.
 * 4. Pass: an entry in the source's log gives the slots up, and their rows are deleted.
 *
 * A node moves one batch at a time, with pauses for its clients (pacer.h). Progress is in the logs,
 * so a new leader continues. It is also reported to group 0, and the new shard count takes effect
 * when all shards have finished (core/cluster/change/change_reshard.c).
 *
 * A frozen batch is not abandoned when its target does not answer, because the target may already
 * own it. Its keys wait, like those of any shard without a majority.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_RESHARDING_H
#define Q_NODE_CONTROL_REBALANCE_RESHARDING_H

#include "base/list.h"
#include "node/parts.h"

#include <stddef.h>
#include <stdint.h>

struct replica;

/* The most entries that a source shard has in flight: parts (entries of copied rows for a target),
 * and entries that delete migrated rows. */
#define RESHARDING_WINDOW_PARTS_MAX 128
#define RESHARDING_CLEANERS_MAX     8

/* Histogram buckets for how long keys were frozen: up to 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000
 * ms, and longer. */
#define RESHARDING_PAUSES 11

/* Since the start of this process. */
struct resharding_stats {
    uint64_t bytes;                     /* Bytes of rows migrated. */
    uint64_t pieces;                    /* Batches of slots migrated. */
    uint64_t pauses[RESHARDING_PAUSES]; /* Histogram over the batches that held any key. */
    uint64_t pause_max_ms;
};

/* Returns the upper bound in ms of histogram bucket `place`; 0 for the last one. */
uint32_t resharding_pause_ms(size_t place);

const struct resharding_stats *node_resharding_stats(const struct control *control);

void resharding_init(struct control *control);
/* Call when the replica's role or the map has changed. */
void resharding_schedule(struct control *control, struct replica *replica);
void resharding_follow_map(struct control *control);
/* Call when the replica is being removed. */
void resharding_leave(struct control *control, struct replica *replica);
void resharding_turn(struct control *control);
uint64_t resharding_deadline(const struct control *control);

#endif
