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

/* Writes the token to `out` as NUL-terminated text. */
void causal_print(uint64_t cluster, const struct token *token, char out[CAUSAL_TEXT_MAX]);
/* Merges the dependencies in `text` into `token`. Returns false if `text` is not a token of this
 * cluster. */
bool causal_take(uint64_t cluster, struct bytes text, struct token *token);

#endif
