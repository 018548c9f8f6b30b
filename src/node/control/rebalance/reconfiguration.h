/* Reconfiguration: a group's leader moves its Raft membership to the target in the cluster map.
 *
 * Making an empty node a voter at once would weaken the group until that node has caught up. So new
 * nodes begin as learners. When they hold what was recently committed, one joint change promotes
 * them and removes the old voters (Raft dissertation, chapter 4). Once that is committed, the
 * leader reports PLACED to group 0, which makes the target the shard's replicas. A cancelled move
 * is just another target, and group 0 is moved in the same way.
 *
 * A leader may have an older map than its predecessor, and would then undo a reported move. So each
 * new leader first asks group 0's leader for the map's current version, and takes no step until its
 * own map is at least that new. Before it reports PLACED, a majority must confirm that it still
 * leads, in a round that began after it learned of the target. The report names the version of the
 * shard's entry in the map, and the membership then stays unchanged until that entry changes.
 *
 * A leader that is not the first of its shard's replicas transfers leadership to that replica, for
 * balance, when nothing else is to be done.
 *
 * Only groups with pending work are in a list; the others cost nothing.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_RECONFIGURATION_H
#define Q_NODE_CONTROL_REBALANCE_RECONFIGURATION_H

#include "base/ids.h"
#include "base/list.h"
#include "core/raft/log.h"
#include "node/parts.h"

#include <stddef.h>
#include <stdint.h>

struct cluster_members;
struct drop_message;
struct replica;

/* The configuration in which exactly these nodes vote. */
struct raft_configuration reconfig_voters_only(const struct cluster_members *members);

void reconfig_init(struct control *control);
/* Allocates a new replica's state. Call it before any other function here. */
void reconfig_enter(struct replica *replica);
/* Call on Raft's ROLE effect. */
void reconfig_role_changed(struct control *control, struct replica *replica);
/* Call when the replica's role, or its group's entry in the map, has changed. */
void reconfig_schedule(struct control *control, struct replica *replica);
/* Handles a follower's request to drop its replica (demotion.h). */
void reconfig_ask_to_drop(struct control *control,
                          struct replica *replica,
                          node_id from,
                          const struct drop_message *request);
/* Call when the node's map has changed. */
void reconfig_follow_map(struct control *control);
/* Frees the state of a replica that is being removed. */
void reconfig_leave(struct control *control, struct replica *replica);
void reconfig_turn(struct control *control);
uint64_t reconfig_deadline(const struct control *control);

#endif
