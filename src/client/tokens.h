/* The set of causal tokens that a handle depends on (docs/guide/levels.md).
 *
 * Each connection is a separate causal session at its node. A token returned by one connection is
 * sent to the others (Q.AFTER) before they are used again; from then on their own tokens include
 * it. Tokens are opaque text, so the set keeps those that no other token is known to include.
 *
 * Tokens are numbered in order of arrival. A token that a connection returns after it was sent all
 * tokens up to `known` replaces all of those. So the set has one token when one connection is in
 * use, and a few when several are.
 */
#ifndef Q_CLIENT_TOKENS_H
#define Q_CLIENT_TOKENS_H

#include "base/bytes.h"

/* Limit on a token's size. Real tokens have at most a few thousand bytes. */
#define TOKEN_LENGTH_MAX ((size_t)64 * 1024)

struct token_text {
    uint64_t number; /* Order of arrival. */
    uint64_t source; /* Number of the connection that returned it. */
    char *text;      /* Owned. */
};

/* All zero = empty. */
struct tokens {
    struct token_text *texts; /* Owned; the oldest first. */
    size_t count;
    size_t room;
    uint64_t last_number;
};

void tokens_deinit(struct tokens *tokens);
/* Adds a copy of the token returned by connection `source`, which had been sent all tokens up to
 * number `known`. Returns false, changing nothing, if out of memory. */
bool tokens_add(struct tokens *tokens, uint64_t source, uint64_t known, struct bytes text);
/* Removes the token with that number, if still present, after a server has rejected it. */
void tokens_drop(struct tokens *tokens, uint64_t number);

#endif
