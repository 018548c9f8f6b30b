/* Connects a replica's life cycle (core/leaderless/lifecycle/replica_life.h) to the node.
 *
 * The driver builds each event's view from the cluster map and the failure detector. It carries out
 * the effects on the log, on state transfers and on the map. The rules themselves are in core.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_LIFE_DRIVER_H
#define Q_NODE_LEADERLESS_MOVES_LIFE_DRIVER_H

#include "node/leaderless/shards.h"

/* Passes on an event that needs no view. */
void life_driver_notify(struct leaderless_replica *replica, struct life_event event);
/* Passes on a peer's report. False if the caller must ignore it: one of the two replicas has no
 * vector, or the report has stopped the node. */
bool life_driver_reported(struct leaderless_replica *replica,
                          node_id from,
                          const struct leaderless_message *report);
/* Call it at each heartbeat. */
void life_driver_tick(struct leaderless_replica *replica);
/* Frees the state of a move, and cancels its request to the map. */
void life_driver_stop(struct leaderless_replica *replica);
/* After a disaster recovery: the replica's state counts as complete, unless a reshard fills it, and
 * the replica resyncs with the other survivors. */
void life_driver_on_recover(struct leaderless_replica *replica);
/* During log replay, before the origins of `coming` are added: frees entries of V if they would not
 * fit. The log records when the floor rose, but not when entries were freed. */
void life_driver_make_room(struct leaderless_replica *replica, const struct vector *coming);

/* See replica_life_may_purge. */
bool life_driver_may_purge(const struct leaderless_replica *replica);
/* Whether V has an entry of an origin that has left. */
bool life_driver_has_departed(const struct leaderless_replica *replica);
/* Asserts the invariants of the replica's streams and life cycle. */
void life_driver_check(const struct leaderless_replica *replica);

#endif
