/* Rebuilds the cluster map when nodes that restarted empty have left a Raft group without a
 * majority (node_options.rebuilds_map). Decision 0048 has the safety argument.
 *
 *   roll call   every member has answered, intact or empty (compat/common/node/member_probe.h),
 *               and no removed node refers to a member that this map lacks
 *   promise     each survivor stores the set of lost members for its map version. Until it has a
 *               newer map it ignores them, and its Raft groups stand still. Promises spread with
 *               probes and answers, and only grow.
 *   decision    when all survivors have made the same promise for the same map, the first of them
 *               stores the map of the next epoch (core/cluster/epoch.h), which spreads like any
 *   new group 0 each node deletes its replica of the earlier epoch, and the group begins anew with
 *               that map as its first entry, as after a founding or an offline recovery
 *
 * Leaderless shards serve throughout. The empty nodes then join in the ordinary way.
 */
#ifndef Q_COMPAT_COMMON_NODE_MAP_REBUILD_H
#define Q_COMPAT_COMMON_NODE_MAP_REBUILD_H

#include "compat/common/node/member_probe.h"
#include "node/control/membership/policy.h"

#define MAP_REBUILD_PATH     "fenced"
#define MAP_REBUILD_PATH_NEW "fenced.new"

/* Loads the promise. Q_OK, or the error of the file with a text. */
int map_rebuild_start(struct control *control, char *error, size_t error_size);
void map_rebuild_stop(struct control *control);
/* Once per turn of a booted node, after replicas are started and before they are collected. */
void map_rebuild_turn(struct control *control);
uint64_t map_rebuild_deadline(const struct control *control);

void map_rebuild_receive_probe(struct control *control,
                               node_id from,
                               uint64_t cluster_id,
                               const struct peer_header *header,
                               struct reader *r);

/* This cluster replaces members by what a roll call says, and rebuilds its map. */
bool map_rebuild_is_enabled(const struct node_context *ctx);
/* The member is lost, or an empty node has just answered at its address. */
bool map_rebuild_is_displaced(const struct control *control, const struct cluster_node *member);
/* What this node has been waiting for, terminated; empty when nothing. */
const char *map_rebuild_text(const struct control *control);

/* For the roll call. The members that this node has promised to ignore; borrowed, maybe empty. */
const struct node_set *map_rebuild_promise(const struct control *control);
/* Adds them to the promise, durably. False: not now, or they are not other members. */
bool map_rebuild_fence(struct control *control, const struct node_set *members);
struct member_probe *map_rebuild_member_probe(const struct control *control);

#endif
