/* Assigns nodes to the partitions of the dialect `partitioned`, and decides which nodes move when
 * one is added or removed.
 *
 * DESIGN
 *
 * With K replicas per partition there are always ceil(nodes / K) partitions. A new node joins the
 * first partition with fewer than K nodes, or else starts a new one. If a removal leaves too many
 * partitions, the smallest is dissolved and its nodes fill the others. No other node moves, because
 * a node that changes partitions must fetch all keys of the new one.
 *
 * A partition keeps its id for life, and a new one takes the lowest free id. Its number is its
 * index in the arrays below, which are sorted by id.
 *
 * The functions are pure. The struct is a plain value that the caller owns.
 */
#ifndef Q_COMPAT_PARTITIONED_FRONT_PARTITIONING_H
#define Q_COMPAT_PARTITIONED_FRONT_PARTITIONING_H

#include "compat/common/node/manual_placement.h"

#define PARTITION_SIZE_MAX CLUSTER_REPLICAS_MAX
#define PARTITIONS_MAX     MANUAL_PLACEMENT_SHARDS_MAX

struct partitioning {
    uint8_t size; /* K, the wanted number of replicas per partition. */
    uint16_t count;
    struct cluster_members members[PARTITIONS_MAX]; /* No partition is empty. */
    uint8_t ids[PARTITIONS_MAX];
    /* A stand-in is a node that fills a second partition in place of a lost node
     * (partitioning_stand_in). If a stand-in is alone in both its partitions, this is 1 + the id of
     * that second partition; 0 = unknown. */
    uint16_t vacated;
};

/* Adds a node that is in no partition. Returns false if there is no room for another partition. */
bool partitioning_add(struct partitioning *partitions, node_id node);
/* Removes the node and merges partitions if needed. Returns false, and changes nothing, if the node
 * is in no partition or is the only node. */
bool partitioning_remove(struct partitioning *partitions, node_id node);
/* The first half of partitioning_remove: takes the node out of its partition without merging.
 * Returns false, and changes nothing, if the node is in no partition or alone in one. */
bool partitioning_take(struct partitioning *partitions, node_id node);
/* Replaces `node`, which is lost and alone in its partition, by the stand-in `other`. The stand-in
 * is then in two partitions, until partitioning_merge dissolves this one. Returns false if `node`
 * is not alone in a partition. */
bool partitioning_stand_in(struct partitioning *partitions, node_id node, node_id other);
/* The second half of partitioning_remove: dissolves a partition if there are too many. Before that,
 * it takes a stand-in out of one of its two partitions, if another node has joined it there.
 * Returns whether anything changed. */
bool partitioning_merge(struct partitioning *partitions);
/* Finds the number of the node's partition. Returns false if the node is in none. */
bool partitioning_find(const struct partitioning *partitions, node_id node, uint16_t *out_number);

#endif
