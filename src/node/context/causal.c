#include "node/context/causal.h"

#include "base/err.h"

void causal_print(uint64_t cluster, const struct token *token, char out[CAUSAL_TEXT_MAX])
{
    out[token_print(token, cluster, out)] = '\0';
}

bool causal_take(uint64_t cluster, struct bytes text, struct token *token)
{
    struct token taken;
    if (token_parse(text, cluster, &taken) != Q_OK &&
        token_parse(text, cluster & CAUSAL_LINEAGE_BITS, &taken) != Q_OK) {
        return false;
    }
    token_merge(token, &taken);
    token->is_bound = true;
    return true;
}
