/* Connects the lifecycle state machine of a leaderless replica
 * (core/leaderless/lifecycle/replica_life.h) to the node.
 *
 * For each event the driver builds a view of the shard from the cluster map and the failure
 * detector. It then carries out the state machine's effects on the log, on state transfers and on
 * the map.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_LIFE_DRIVER_H
#define Q_NODE_LEADERLESS_MOVES_LIFE_DRIVER_H

#include "node/leaderless/shards.h"

/* Passes an event that needs no view to the state machine. */
void life_driver_notify(struct leaderless_replica *replica, struct life_event event);
/* Passes a peer's report to the state machine. Returns false if the caller must ignore the report:
 * one of the two replicas has no version vector yet, or the report has stopped the node. */
bool life_driver_reported(struct leaderless_replica *replica,
                          node_id from,
                          const struct leaderless_message *report);
/* Must be called at each heartbeat. */
void life_driver_tick(struct leaderless_replica *replica);
/* Frees the state of a move, and cancels its request to the map. */
void life_driver_stop(struct leaderless_replica *replica);
/* After a disaster recovery: the replica's state counts as complete, unless a reshard fills it, and
 * the replica resyncs with the other survivors. `map` is the plan's old map, which has the shard
 * and may be later than the node's. */
void life_driver_on_recover(struct leaderless_replica *replica, const struct cluster_map *map);
/* During log replay, frees entries of the replica's version vector if the origins (writing
 * replicas) in `coming` would not fit otherwise. An entry can be freed once the vector's floor, a
 * time that holds for all origins, covers it. The log records when the floor rose but not when
 * entries were freed, so replay frees them on demand. */
void life_driver_make_room(struct leaderless_replica *replica, const struct vector *coming);

/* See replica_life_may_purge. */
bool life_driver_may_purge(const struct leaderless_replica *replica);
/* Whether the version vector has an entry for a replica that has left the shard. */
bool life_driver_has_departed(const struct leaderless_replica *replica);
/* Asserts the invariants of the replica's streams and life cycle. */
void life_driver_check(const struct leaderless_replica *replica);

#endif
