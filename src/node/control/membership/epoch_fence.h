/* Isolates the epochs of a rebuilt cluster map from each other (core/cluster/epoch.h).
 *
 * A rebuild keeps the cluster id, so the id does not keep out the old group 0 or a lost member that
 * returns. A node with a rebuilt map therefore ignores lost members and other epochs, and restarts
 * its replica of group 0 in the new epoch. Only nodes with an older system's profile (policy.h)
 * rebuild a map, but every node follows these rules.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_EPOCH_FENCE_H
#define Q_NODE_CONTROL_MEMBERSHIP_EPOCH_FENCE_H

#include "node/links/peer_message.h"
#include "node/parts.h"

/* Filters every peer message before other handlers. Returns true if the message is refused or
 * already handled. */
bool epoch_fence_refuses(struct control *control,
                         node_id from,
                         uint64_t cluster_id,
                         const struct peer_header *header,
                         struct reader *r);
/* While true, no Raft group here receives, sends, stores or applies anything. */
bool epoch_fence_holds_raft(const struct control *control);
/* Once per turn of a booted node, after replicas are started and before they are collected. */
void epoch_fence_turn(struct control *control);

#endif
