/* Runs a node's Raft replicas: creates them, passes messages and time to Raft, and carries out
 * Raft's effects. This is the top folder of node/raft, and no other one calls it. */
#ifndef Q_NODE_RAFT_DRIVER_DRIVER_H
#define Q_NODE_RAFT_DRIVER_DRIVER_H

#include "node/groups/groups.h"

/* lifecycle.c */
struct groups *groups_new(struct node_context *ctx,
                          struct links *links,
                          struct groups_events events);
/* No replica may be left. */
void groups_free(struct groups *groups);
void groups_add(struct groups *groups, struct replica *replica);
/* Takes the replica out of the table, and ends its snapshots and checks. */
void groups_detach_replica(struct groups *groups, struct replica *replica);
/* Allocates an empty replica that is not running. */
struct replica *replica_new(struct groups *groups, group_id group);
void replica_free(struct replica *replica);

/* messages.c */
/* Passes the body of a RAFT message, after its group, to Raft. `map_version` is the sender's. */
void replica_receive(struct replica *replica,
                     node_id from,
                     uint64_t map_version,
                     struct bytes body);

/* effects.c */
/* Advances Raft's clock. */
void replica_tick(struct replica *replica);
/* Carries out Raft's effects. Returns false when the turn's time is used up. */
bool replica_collect(struct replica *replica);
/* Carries out SAVE and SEND effects, but applies nothing: replica_collect must follow. */
void replica_collect_output(struct replica *replica);
void replica_log_done(struct replica *replica);
/* Sets the replica's timer to Raft's next deadline, or to `tick_at_ms` if that is earlier. */
void replica_schedule(struct replica *replica, uint64_t tick_at_ms);
/* Frees the messages that wait for a log write. */
void replica_drop_gated(struct replica *replica);

/* schedule.c */
/* Touches the replicas whose deadline has come. */
void schedule_tick(struct groups *groups);
uint64_t schedule_deadline(const struct groups *groups);
/* Whether some replica was touched. */
bool schedule_has_work(const struct groups *groups);
/* Dequeues the replica that was touched first; NULL = none. */
struct replica *schedule_take(struct groups *groups);
/* Calls replica_collect_output for all touched replicas. */
void schedule_collect_output(struct groups *groups);
/* Tells the waiting replicas that a log write is durable. */
void schedule_log_done(struct groups *groups);
void schedule_peer_changed(struct groups *groups, node_id id, bool connected);
void schedule_touch_leaders(struct groups *groups);

/* disk_watch.c */
/* Measures the disk, reports to the peers, and gives up leaderships if space is short. */
void disk_watch_tick(struct groups *groups);

#endif
