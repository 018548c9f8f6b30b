/* Results of one checksum entry, side by side: who is right.
 *
 * Pure. A result is bound to (term, index) of the entry, which make "the same applied index": those
 * of different entries never mix. What most voters of the group have is right, because what a
 * majority applied alike is what the log says; without a majority nobody can tell. While the group
 * changes its members, that is a majority of the old voters and one of the new.
 */
#ifndef Q_NODE_RAFT_CHECKSUM_CHECKSUM_COMPARE_H
#define Q_NODE_RAFT_CHECKSUM_CHECKSUM_COMPARE_H

#include "core/raft/configuration.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct checksum_compare_result {
    node_id node;
    uint64_t hash;
    bool is_told; /* What it came to has been acted on. */
};

/* All zero: of no entry. */
struct checksum_compare {
    raft_term term;
    raft_index index;
    struct checksum_compare_result results[REPLICAS_MAX];
    size_t count;
    bool is_split; /* It has been said that nobody can tell. */
};

enum checksum_compare_answer {
    COMPARISON_OPEN,    /* No majority yet. */
    COMPARISON_DECIDED, /* A majority of the voters has the same. */
    COMPARISON_SPLIT    /* All voters have spoken, and no majority agrees. */
};

/* Begins anew with the entry, unless it is the one under way. */
void checksum_compare_begin(struct checksum_compare *comparison, raft_term term, raft_index index);
/* Takes a node's result; the first of a node counts. NULL when there is no room. */
struct checksum_compare_result *checksum_compare_add(struct checksum_compare *comparison,
                                                     node_id node,
                                                     uint64_t hash);
/* What it has come to; *out_hash is the majority's when decided. */
enum checksum_compare_answer checksum_compare_decide(const struct checksum_compare *comparison,
                                                     const struct raft_configuration *configuration,
                                                     uint64_t *out_hash);
/* True when every member has spoken, and all said the same. */
bool checksum_compare_is_unanimous(const struct checksum_compare *comparison,
                                   const struct raft_configuration *configuration);

#endif
