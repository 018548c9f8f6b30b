/* Causal tokens as text, for clients that carry what they depend on from one connection to another
 * (core/leaderless/token.h). `cluster` is the cluster's id: others' tokens are not understood. */
#ifndef Q_NODE_CONTEXT_CAUSAL_H
#define Q_NODE_CONTEXT_CAUSAL_H

#include "core/leaderless/token.h"

#define CAUSAL_TEXT_MAX (TOKEN_TEXT_MAX + 1)

/* Terminated. */
void causal_print(uint64_t cluster, const struct token *token, char out[CAUSAL_TEXT_MAX]);
/* From now on `token` depends on what the text does, too. False: it is no token of this cluster. */
bool causal_take(uint64_t cluster, struct bytes text, struct token *token);

#endif
