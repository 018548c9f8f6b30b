/* The node's table of groups, the queue of replicas that have work, and the entry points for
 * snapshots.
 *
 * Every group of the cluster has a *route* here; a group that this node replicates also has a
 * *replica*. To *touch* a replica is to queue it for work in the next turn.
 */
#ifndef Q_NODE_GROUPS_GROUPS_H
#define Q_NODE_GROUPS_GROUPS_H

#include "node/links/peer_message.h"
#include "node/raft/events.h"
#include "node/raft/inspect/group_status.h"
#include "node/raft/leadership.h"
#include "node/raft/replica.h"

/* groups.c */
struct groups *groups_new(struct node_context *ctx,
                          struct links *links,
                          struct groups_events events);
/* Picks another node with a replica of the group, preferring connected ones. `salt` varies the
 * choice. NODE_NONE = none is known. */
node_id groups_guess_leader(const struct groups *groups, group_id group, uint64_t salt);
/* Adds a route for each shard of the map that has none. */
void groups_add_routes(struct groups *groups);
void groups_free_route(struct groups *groups, size_t place);
void groups_free_routes(struct groups *groups);
/* Routes and replicas by index, sorted by group. */
size_t groups_route_count(const struct groups *groups);
struct route *groups_route_at(const struct groups *groups, size_t place);
size_t groups_replica_count(const struct groups *groups);
struct replica *groups_replica_at(const struct groups *groups, size_t place);
/* The local replica of a leaderless shard, or NULL. */
struct leaderless_replica *groups_leaderless(const struct groups *groups, group_id group);
/* The map says that the group's keyspace is leaderless. */
bool group_is_leaderless(const struct groups *groups, group_id group);
/* The size of the logs of all replicas. */
uint64_t groups_log_bytes(const struct groups *groups);
/* No replica may be left. */
void groups_free(struct groups *groups);
/* Allocate and free this part's state of a peer. */
void groups_peer_added(struct peer *peer);
void groups_peer_freed(struct peer *peer);
/* NULL when there is no such group. */
struct route *groups_route(const struct groups *groups, group_id group);
/* The index of the group's route, which must exist. */
size_t route_place(const struct groups *groups, group_id group);
/* The local Raft replica, or NULL. */
struct replica *groups_replica(const struct groups *groups, group_id group);
void groups_add(struct groups *groups, struct replica *replica);
/* Takes the replica out of the table, and ends its snapshots and checks. */
void groups_detach_replica(struct groups *groups, struct replica *replica);
/* Whether the map assigns a replica of the group to this node, now or as a target. */
bool groups_wants_replica(const struct node_context *ctx, group_id group);
/* Whether an existing replica must stay: it is wanted, or the map has not released it yet. */
bool groups_keeps_replica(const struct node_context *ctx, group_id group);
/* Whether all local replicas have passed the rollback check, the startup test for an outdated data
 * directory. */
bool groups_are_active(const struct groups *groups);
/* Whether any local replica has passed the rollback check, or there is none. Peers may then know of
 * this incarnation. */
bool groups_any_is_active(const struct groups *groups);
/* Deletes all rows of a group. */
int groups_delete_rows(struct node_context *ctx, group_id group);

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

/* raft_batch.c */
void raft_batches_send(struct groups *groups);

/* snapshot/send.c */
void snapshot_send_ack(struct groups *groups, node_id from, const struct snapshot_ack *ack);
void snapshot_send_reply(struct groups *groups, node_id from, struct reader *r);
void snapshot_send_tick(struct groups *groups);
/* Cancels all outgoing snapshots. */
void snapshot_send_stop(struct groups *groups);
uint64_t snapshot_send_deadline(const struct groups *groups);
/* Last entry in the earliest snapshot of the group being sent; UINT64_MAX when none is. */
raft_index snapshot_send_index(const struct replica *replica);

/* snapshot/status.c */
void snapshot_receive_notice(struct groups *groups, struct reader *r);

/* snapshot/receive_legacy.c */
void snapshot_receive_chunk(struct replica *replica,
                            node_id from,
                            const struct snapshot_chunk *chunk);

/* snapshot/receive.c */
void snapshots_init(struct groups *groups);
void snapshots_deinit(struct groups *groups);
void snapshot_receive_data(struct groups *groups, node_id from, struct reader *r);
void snapshot_receive_tick(struct groups *groups);
uint64_t snapshot_receive_deadline(const struct groups *groups);
/* Whether the engine is ingesting a snapshot of the group. Its rows must not be written then, even
 * if its replica is gone. */
bool snapshot_is_ingesting(const struct groups *groups, group_id group);
/* Stops receiving, at shutdown. Staged snapshot files stay on disk. */
void snapshot_receive_stop(struct groups *groups);
/* At start: finishes an interrupted installation, or prepares to resume an interrupted stream. */
int snapshot_recover(struct groups *groups, char *error, size_t error_size);

/* snapshot/install.c */
/* True while a snapshot of the group is being installed: its state machine is not usable. */
bool snapshot_is_installing(const struct replica *replica);
/* Whether a snapshot of any group is being installed. */
bool snapshot_installs_any(const struct groups *groups);
/* Syncs the directory of staged snapshots. */
int snapshot_sync_names(struct node_context *ctx);

#endif
