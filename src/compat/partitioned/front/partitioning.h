/* Which node is in which partition of the dialect `partitioned`, and who moves when one comes or
 * goes.
 *
 * DESIGN
 *
 * With K replicas wanted for each partition there are always ceil(nodes / K) partitions. Whoever
 * comes fills the first one that is short, else begins another. When one leaves and there are now
 * more partitions than that, the smallest one is dissolved and its nodes fill up the others.
 * Nobody else moves: a node that changes its partition has to fetch all of the new one.
 *
 * A partition keeps its id for life, and a new one takes the lowest that is free. Its number is its
 * place among the partitions, which ascend by id.
 *
 * Pure; the caller owns the struct, which is a value.
 */
#ifndef Q_COMPAT_PARTITIONED_FRONT_PARTITIONING_H
#define Q_COMPAT_PARTITIONED_FRONT_PARTITIONING_H

#include "compat/common/node/manual_placement.h"

#define PARTITION_SIZE_MAX CLUSTER_REPLICAS_MAX
#define PARTITIONS_MAX     MANUAL_PLACEMENT_SHARDS_MAX

struct partitioning {
    uint8_t size; /* K. */
    uint16_t count;
    struct cluster_members members[PARTITIONS_MAX]; /* None is empty. */
    uint8_t ids[PARTITIONS_MAX];
    /* If a node is alone in two partitions: the id of the one where it only stands in, plus 1; 0 =
     * unknown. */
    uint16_t vacated;
};

/* False when there is no room for another partition. The node is in none yet. */
bool partitioning_add(struct partitioning *partitions, node_id node);
/* Of a node that is in none, and of the last one of all, nothing changes and it is false. */
bool partitioning_remove(struct partitioning *partitions, node_id node);
/* The first half of that, for a node that others have copies of: its partition goes on without it.
 * False, and nothing changes, when it is in none or alone. */
bool partitioning_take(struct partitioning *partitions, node_id node);
/* Of a node that is alone in its partition and lost: `other`, which has another partition, too,
 * takes its place until partitioning_merge dissolves this one. False when it is not alone. */
bool partitioning_stand_in(struct partitioning *partitions, node_id node, node_id other);
/* The second half: dissolves a partition if the nodes do not fill so many, and leaves a stand-in
 * that is no longer alone in only one partition. False when nothing changes. */
bool partitioning_merge(struct partitioning *partitions);
/* The number of the partition that the node is in; false when it is in none. */
bool partitioning_find(const struct partitioning *partitions, node_id node, uint16_t *out_number);

#endif
