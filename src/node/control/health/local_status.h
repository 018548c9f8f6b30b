/* This node's own view of its peers and groups: which peers answer, who leads, and who lags.
 *
 * Silence does not show that a peer is down, because nodes that share no group rarely exchange
 * messages. So silent peers are pinged when a status is requested, or periodically with
 * node_options.watch_ms.
 *
 * The results may be out of date. reachability.h adds what other nodes report.
 */
#ifndef Q_NODE_CONTROL_HEALTH_LOCAL_STATUS_H
#define Q_NODE_CONTROL_HEALTH_LOCAL_STATUS_H

#include "node/control/health/reachability.h"
#include "node/router/router.h"

/* When a status is requested, peers that have been silent for this long are pinged. */
#define PEER_PING_AFTER_MS 1000

/* Whether the node has been heard recently, and this node can connect to it. Operators see
 * node_is_up instead, which also uses the other nodes' links. */
bool node_is_alive(const struct control *control, node_id id);
/* Returns a member with a data directory that is not connected, or has not been heard after
 * `since_ms`, or NODE_NONE. With `pings`, it pings all of those. */
node_id node_absent_member(struct control *control, uint64_t since_ms, bool pings);
/* Whether the node is alive or at least connected. Two nodes that share no group may be silent for
 * long. */
bool node_may_answer(const struct control *control, node_id id);
/* Whether node_may_answer is true of a majority of group 0's voters. Without that, a leader that
 * has lost its followers would accept a map change whose outcome stays unknown. */
bool node_sees_majority(const struct control *control);
/* Returns the id of the cluster that this node left when it was forced to continue alone, or 0. Its
 * clients may still depend on writes that they saw in that cluster. */
uint64_t node_former_cluster(const struct control *control);
/* Whether the node can accept writes. Leaderless shards can do so only some time after startup. */
bool node_takes_writes(struct control *control);
/* Pings the members that have been silent for PEER_PING_AFTER_MS. Call it when a status is
 * requested. */
void node_ask_silent(struct control *control);
/* Pings silent members periodically, if node_options.watch_ms is set. */
void peer_ping_tick(struct control *control);
uint64_t peer_ping_deadline(const struct control *control);
/* Returns the leader of a group, which may be group 0, or NODE_NONE if none is known here. */
node_id node_group_leader(const struct control *control, group_id group);
/* Returns a peer that has not shown a map of `version` or later, or NODE_NONE. It pings those that
 * have been heard since *asked_at_ms, which starts at 0, and updates that time. */
node_id node_ask_outdated(struct control *control, uint64_t version, uint64_t *asked_at_ms);
/* Gives the number of entries by which `member` trails this node's log, for the group at index
 * `place` of node_group_at. Entries that the member has stored but not applied count too, if that
 * backlog makes it unfit to lead (follower_position). Returns false if this node does not lead the
 * group, or `member` is not in it. */
bool node_group_lag(const struct control *control, size_t place, node_id member, uint64_t *out_lag);
/* Returns the age of the oldest entry that the member lacks; node_group_lag must be above 0. If
 * that entry has left the log, the result is a lower bound. A member that has not answered this
 * leader is assumed to lack the entries of its term. */
uint64_t node_group_lag_ms(const struct control *control, size_t place, node_id member);
/* Gives the number of requests that this node has received since startup for the shard at index
 * `place` among all groups, including group 0. Returns false past the last one. */
bool node_shard_requests(const struct control *control,
                         size_t place,
                         group_id *out_shard,
                         uint64_t *out_count);
/* Whether the peer has been unreachable, and not merely unheard because this node itself was
 * paused. */
bool peer_was_away(const struct control *control, const struct peer *peer);
/* Allocate and free control->health. */
void health_init(struct control *control);
void health_deinit(struct control *control);

#endif
