/* Converts causal tokens to and from text, so that clients can carry their causal dependencies from
 * one connection to another (core/leaderless/token.h). `cluster` is the cluster's id; tokens of
 * other clusters are rejected. */
#ifndef Q_NODE_CONTEXT_CAUSAL_H
#define Q_NODE_CONTEXT_CAUSAL_H

#include "core/leaderless/token.h"

#define CAUSAL_TEXT_MAX (TOKEN_TEXT_MAX + 1)

/* The part of its id that a cluster keeps when one of two nodes goes on alone. A token that is
 * printed with only these bits stays valid, also at the nodes that are added later. */
#define CAUSAL_LINEAGE_BITS ((UINT64_C(1) << 40) - 1)

/* Whether the cluster `id` came from `earlier` in that way, once or several times. The other bits
 * rise each time, and may wrap around. */
static inline bool causal_descends_from(uint64_t id, uint64_t earlier)
{
    return ((id - earlier) & CAUSAL_LINEAGE_BITS) == 0 && (int64_t)(id - earlier) > 0;
}

/* Writes the token to `out` as NUL-terminated text. */
void causal_print(uint64_t cluster, const struct token *token, char out[CAUSAL_TEXT_MAX]);
/* Merges the dependencies in `text` into `token`. Returns false if `text` is not a token of this
 * cluster. */
bool causal_take(uint64_t cluster, struct bytes text, struct token *token);

#endif
