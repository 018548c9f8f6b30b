/* Rebuilds the cluster map when nodes that restarted empty have left a Raft group without a
 * majority (node_options.rebuilds_map). Decision 0048 has the safety argument. The steps:
 *
 * 1. Probe. Every member's address answers, as the intact member or as an empty node
 *    (compat/common/node/member_probe.h), and no removed node refers to a member that this map
 *    lacks.
 * 2. Promise. Each survivor durably stores the set of lost members for its map version. Until it
 *    has a newer map, it ignores those members and pauses its Raft groups. Probes and their answers
 *    carry the set, and survivors only ever add members to it.
 * 3. Decision. When all survivors have made the same promise for the same map, the first survivor
 *    stores the map of the next epoch (core/cluster/epoch.h), which spreads like any other map.
 * 4. New group 0. Each node deletes its replica of group 0 from the earlier epoch, and the group
 *    restarts with the new map as its first entry, as after bootstrap or disaster recovery.
 *
 * Leaderless shards serve throughout. The empty nodes then join in the ordinary way.
 */
#ifndef Q_COMPAT_COMMON_NODE_MAP_REBUILD_H
#define Q_COMPAT_COMMON_NODE_MAP_REBUILD_H

#include "compat/common/node/member_probe.h"
#include "node/control/membership/policy.h"

#define MAP_REBUILD_PATH "fenced"

/* Loads the stored promise. Returns Q_OK, or the file's error with a text in `error`. */
int map_rebuild_start(struct control *control, char *error, size_t error_size);
void map_rebuild_stop(struct control *control);
/* Call once per turn of a booted node, after replicas are started and before their effects are
 * collected. */
void map_rebuild_turn(struct control *control);
uint64_t map_rebuild_deadline(const struct control *control);

void map_rebuild_receive_probe(struct control *control,
                               node_id from,
                               uint64_t cluster_id,
                               const struct peer_header *header,
                               struct reader *r);

/* Returns whether this cluster replaces members based on probe answers, and rebuilds its map. */
bool map_rebuild_is_enabled(const struct node_context *ctx);
/* The member is lost, or an empty node has just answered at its address or has joined there. */
bool map_rebuild_is_displaced(const struct control *control, const struct cluster_node *member);
/* Returns a NUL-terminated description of what the rebuild waits for; empty if nothing. */
const char *map_rebuild_text(const struct control *control);

/* Returns the members that this node has promised to ignore. The set is borrowed and may be
 * empty. */
const struct node_set *map_rebuild_promise(const struct control *control);
/* Durably adds `members` to the promise. Returns false if one of them is not a peer, a snapshot is
 * being installed, or the write fails. */
bool map_rebuild_fence(struct control *control, const struct node_set *members);
struct member_probe *map_rebuild_member_probe(const struct control *control);

#endif
