/* The groups of the cluster as this node has them: the table of routes and replicas, which
 * replicas have work, and their snapshots. */
#ifndef Q_NODE_RAFT_GROUPS_H
#define Q_NODE_RAFT_GROUPS_H

#include "node/links/peer_message.h"
#include "node/raft/events.h"
#include "node/raft/group_status.h"
#include "node/raft/leadership.h"
#include "node/raft/replica.h"

/* groups.c */
struct groups *groups_new(struct node_context *ctx,
                          struct links *links,
                          struct groups_events events);
/* Another node that has a replica of the group, a connected one if there is one, and another one
 * for another salt. NODE_NONE = none is known. */
node_id groups_guess_leader(const struct groups *groups, group_id group, uint64_t salt);
/* A route for each shard of the map that has none yet. */
void groups_add_routes(struct groups *groups);
void groups_free_route(struct groups *groups, size_t place);
void groups_free_routes(struct groups *groups);
/* Routes and replicas by place, sorted by group. */
size_t groups_route_count(const struct groups *groups);
struct route *groups_route_at(const struct groups *groups, size_t place);
size_t groups_replica_count(const struct groups *groups);
struct replica *groups_replica_at(const struct groups *groups, size_t place);
/* NULL when there is none here. */
struct copy *groups_copy(const struct groups *groups, group_id group);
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
/* Where it stands among the routes, which are sorted; the group is there. */
size_t route_place(const struct groups *groups, group_id group);
/* NULL when there is none here. */
struct replica *groups_replica(const struct groups *groups, group_id group);
void groups_add(struct groups *groups, struct replica *replica);
/* Takes the replica out of the table, and ends its snapshots and checks. */
void groups_take_out(struct groups *groups, struct replica *replica);
/* The map wants a replica of the group here, or will. */
bool groups_wants_replica(const struct node_context *ctx, group_id group);
/* ... or has not said yet that none is needed here. */
bool groups_keeps_replica(const struct node_context *ctx, group_id group);
/* All replicas of this node take part. */
bool groups_take_part(const struct groups *groups);
/* One of them does, or there is none: others know of this start, or may. */
bool groups_any_takes_part(const struct groups *groups);
/* Deletes all rows of a group. */
int groups_delete_rows(struct node_context *ctx, group_id group);

/* schedule.c */
/* Touches the replicas whose deadline has come. */
void schedule_tick(struct groups *groups);
uint64_t schedule_deadline(const struct groups *groups);
/* Some replica was touched. */
bool schedule_has_work(const struct groups *groups);
/* The replica that was touched first, which then counts as untouched; NULL = none. */
struct replica *schedule_take(struct groups *groups);
/* replica_collect_output of all touched replicas. */
void schedule_collect_output(struct groups *groups);
/* A job of the log has ended well. */
void schedule_log_done(struct groups *groups);
void schedule_peer_changed(struct groups *groups, node_id id, bool connected);
void schedule_touch_leaders(struct groups *groups);

/* raft_batch.c */
void raft_batches_send(struct groups *groups);

/* snapshot_send.c */
void snapshot_send_ack(struct groups *groups, node_id from, const struct snapshot_ack *ack);
void snapshot_send_tick(struct groups *groups);
/* All of them. */
void snapshot_send_stop(struct groups *groups);
uint64_t snapshot_send_deadline(const struct groups *groups);
/* Last entry in the earliest snapshot of the group being sent; UINT64_MAX when none is. */
raft_index snapshot_send_index(const struct replica *replica);

/* snapshot_receive.c */
void snapshot_receive_chunk(struct replica *replica,
                            node_id from,
                            const struct snapshot_chunk *chunk);
void snapshot_receive_tick(struct groups *groups);
uint64_t snapshot_receive_deadline(const struct groups *groups);
/* True while a snapshot of the group is being installed: its state machine is not usable. */
bool snapshot_is_installing(const struct replica *replica);
/* snapshot_is_installing, of any group. */
bool snapshot_installs_any(const struct groups *groups);
void snapshot_receive_stop(struct groups *groups);
/* Makes it durable which staged files there are. */
int snapshot_sync_names(struct node_context *ctx);
/* At start: finishes an installation that a crash interrupted. */
int snapshot_recover(struct node_context *ctx, char *error, size_t error_size);

#endif
