/* What the leader of a shard does while its keyspace is resharded: it hands keys over to the shards
 * that are to have them (db/machine/handover.h).
 *
 *   copy      the rows of some slots go to the shards that take them (copy_sender.h)
 *   freeze    an entry in the own log: slots up to some end are on their way, nobody changes them
 *   give      the last changes go to those shards; before cluster version 4, all rows do
 *   pass      an entry in the own log: they have gone, and are deleted
 *
 * Again and again, in pieces of slots, one at a time in a node and with
 * rests, so that it has time for its clients (`reshard-pace`). What was done is in the
 * logs: whoever leads next goes on from there. Group 0 is told when it begins, now and then, and at
 * the end; when all shards have said so, the new number of shards is in force
 * (core/cluster/change/change_reshard.c).
 *
 * A piece that was frozen is not given up when a shard that takes it does not answer: without its
 * majority that one could not say whether it has the piece, and nobody could decide. Its keys wait,
 * as those of any shard without a majority do.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_RESHARDING_H
#define Q_NODE_CONTROL_REBALANCE_RESHARDING_H

#include "base/list.h"
#include "node/parts.h"

#include <stddef.h>
#include <stdint.h>

struct replica;

/* Of rows in one entry of a shard that takes them, unless a single row is larger. */
#define RESHARDING_PART_SIZE ((size_t)1024 * 1024)

/* How long keys were on their way: up to 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000 ms, and longer.
 */
#define RESHARDING_PAUSES 11

/* Since the start of this process. */
struct resharding_stats {
    uint64_t bytes;                     /* Handed over: rows, in all parts. */
    uint64_t pieces;                    /* Of slots. */
    uint64_t pauses[RESHARDING_PAUSES]; /* Of pieces that held any key. */
    uint64_t pause_max_ms;
};

/* The upper ends of those intervals in ms; 0 for the last one. */
uint32_t resharding_pause_ms(size_t place);

const struct resharding_stats *node_resharding_stats(const struct control *control);

void resharding_init(struct control *control);
/* The replica's role, or the map, has changed. */
void resharding_look(struct control *control, struct replica *replica);
void resharding_follow_map(struct control *control);
/* The replica goes. */
void resharding_leave(struct control *control, struct replica *replica);
void resharding_turn(struct control *control);
uint64_t resharding_deadline(const struct control *control);

#endif
