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

/* Whoever was not heard for so long is asked when somebody looks. */
#define PEER_PING_AFTER_MS 1000

/* It is heard, and this node does not fail to connect to it. What is shown to operators is
 * node_is_up, which knows the other nodes' links too. */
bool node_is_alive(const struct control *control, node_id id);
/* It is alive, or there is a connection to it all the same: two nodes that have nothing in common
 * may not have spoken for long. */
bool node_may_answer(const struct control *control, node_id id);
/* A majority of group 0's voters may answer. Without one a leader that lost its followers would
 * take a change of the map, and nobody could say what becomes of it. */
bool node_sees_majority(const struct control *control);
/* The cluster that this node went on from, 0 = none. What its clients have seen there counts. */
uint64_t node_former_cluster(const struct control *control);
/* Leaderless shards do so some time after a start only. */
bool node_takes_writes(struct control *control);
/* Somebody is about to look, or will look again: asks members of which nothing was heard for
 * PEER_PING_AFTER_MS for a sign of life. */
void node_ask_silent(struct control *control);
/* The same without anybody who looks, where it is wanted (node_options.watch_ms). */
void peer_ping_tick(struct control *control);
uint64_t peer_ping_deadline(const struct control *control);
/* Who leads a group, group 0 included; NODE_NONE = nobody, or not known here. */
node_id node_group_leader(const struct control *control, group_id group);
/* Entries that a member is behind the log of the leader of a group, which is this node, at a place
 * of node_group_at. False when this node does not lead it, or the other is no member of it.
 * Unapplied entries count as in follower_position. */
bool node_group_lag(const struct control *control, size_t place, node_id member, uint64_t *out_lag);
/* The age of the oldest of these entries, or of the oldest that is in the log here still: then it
 * is more. A member that has not answered this leader lacks its term's entries, as far as is known.
 * The member lacks some (node_group_lag). */
uint64_t node_group_lag_ms(const struct control *control, size_t place, node_id member);
/* Requests for keys of a shard that came to this node since its start, by place among all shards of
 * the cluster, the group of the map (0) included. False past the last one. */
bool node_shard_requests(const struct control *control,
                         size_t place,
                         group_id *out_shard,
                         uint64_t *out_count);
/* The peer was out of reach, as far as this node can tell: it has not been asleep itself. */
bool peer_was_away(const struct control *control, const struct peer *peer);
/* Allocate and free control->health. */
void health_init(struct control *control);
void health_deinit(struct control *control);

#endif
