/* Keeps K copies of a partition that has fewer than K nodes (node_options.partition_size).
 *
 * The missing replicas go to *guests*: members of other partitions (cluster_shard.guests). A guest
 * replicates and confirms writes like any replica. But it coordinates no request, and the dialect
 * lists it nowhere, so the partition is unavailable without its members, as its clients expect.
 *
 * A placement (manual_placement.h) sets members and guests in one step. guests_turn adds those that
 * are still missing: after the founding or an upgrade, or because no node answered at the time.
 */
#ifndef Q_COMPAT_COMMON_NODE_GUESTS_H
#define Q_COMPAT_COMMON_NODE_GUESTS_H

#include "core/cluster/change/change.h"
#include "node/parts.h"

/* Sets `members` and `marked` of a command to the target and the guests of partition `index`.
 * `partitions` has the members of all `count` partitions. `shard` is the partition's present shard,
 * whose guests stay if they can, or NULL. */
void guests_choose(const struct control *control,
                   const struct cluster_members *partitions,
                   size_t count,
                   size_t index,
                   const struct cluster_shard *shard,
                   struct cluster_command *command);

void guests_turn(struct control *control);
uint64_t guests_deadline(const struct control *control);

#endif
