/* The node's table of groups.
 *
 * Every group of the cluster has a *route* here; a group that this node replicates also has a
 * *replica*. To *touch* a replica is to queue it for work in the next turn.
 */
#ifndef Q_NODE_GROUPS_GROUPS_H
#define Q_NODE_GROUPS_GROUPS_H

#include "node/groups/events.h"
#include "node/groups/replica_state.h"
#include "node/links/peer_message.h"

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
/* Allocate and free this part's state of a peer. */
void groups_peer_added(struct peer *peer);
void groups_peer_freed(struct peer *peer);
/* NULL when there is no such group. */
struct route *groups_route(const struct groups *groups, group_id group);
/* The index of the group's route, which must exist. */
size_t route_place(const struct groups *groups, group_id group);
/* The local Raft replica, or NULL. */
struct replica *groups_replica(const struct groups *groups, group_id group);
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
/* False until this process has passed the rollback check, in which peers confirm that its data
 * directory is not an old copy. Until then it neither sends nor accepts Raft messages. */
bool node_is_active(const struct groups *groups);
/* Whether a snapshot of any group is being installed. */
bool groups_any_is_installing(const struct groups *groups);
/* Deletes all rows of a group. */
int groups_delete_rows(struct node_context *ctx, group_id group);

#endif
