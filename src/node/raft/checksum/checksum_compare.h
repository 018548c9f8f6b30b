/* Compares the replicas' results for one checksum entry, to find which replicas have diverged.
 *
 * The module does no I/O. A result is bound to the term and index of its entry, so results of
 * different entries never mix. The hash that a majority of the voters has counts as correct;
 * without a majority the comparison is undecided. While the group changes its members, a majority
 * of the old voters and one of the new voters are both needed.
 */
#ifndef Q_NODE_RAFT_CHECKSUM_CHECKSUM_COMPARE_H
#define Q_NODE_RAFT_CHECKSUM_CHECKSUM_COMPARE_H

#include "core/raft/configuration.h"
#include "node/groups/replica_parts.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum checksum_compare_answer {
    COMPARISON_OPEN,    /* No majority yet. */
    COMPARISON_DECIDED, /* A majority of the voters has the same hash. */
    COMPARISON_SPLIT    /* All voters have reported, and no majority agrees. */
};

/* Starts a new comparison for the entry, unless that entry is already being compared. */
void checksum_compare_begin(struct checksum_compare *comparison, raft_term term, raft_index index);
/* Adds a node's result; only the first from each node counts. Returns NULL if there is no room. */
struct checksum_compare_result *checksum_compare_add(struct checksum_compare *comparison,
                                                     node_id node,
                                                     uint64_t hash);
/* Returns the state of the comparison. If it is decided, *out_hash is the majority's hash. */
enum checksum_compare_answer checksum_compare_decide(const struct checksum_compare *comparison,
                                                     const struct raft_configuration *configuration,
                                                     uint64_t *out_hash);
/* Whether every member has reported, and all hashes are equal. */
bool checksum_compare_is_unanimous(const struct checksum_compare *comparison,
                                   const struct raft_configuration *configuration);

#endif
