/* Provides the texts of scripts and libraries that requests name only by their hash
 * (SCRIPT_BY_HASH).
 *
 * A node caches the texts that it has run. It fetches any other from the script registry in group
 * 0: from the nearest replica first, which needs no majority, and then from the leader. The request
 * is retried meanwhile. A hash always names the same text, so the cache needs no invalidation.
 */
#ifndef Q_NODE_ROUTER_SCRIPTS_SCRIPT_TEXTS_H
#define Q_NODE_ROUTER_SCRIPTS_SCRIPT_TEXTS_H

#include "db/request.h"
#include "db/script/source.h"
#include "node/parts.h"

struct script_texts;

/* The caller owns the result. */
struct script_texts *script_texts_new(struct router *router);
/* Call it after the node's requests have ended. `texts` may be NULL. */
void script_texts_free(struct script_texts *texts);
/* Starts the fetches that are needed. */
void script_texts_turn(struct script_texts *texts);

/* Whether the text of each script in the request is either cached, or known to be missing from the
 * registry. If not, the request must be tried again. The request must have been decoded into
 * ctx->args. */
bool script_texts_are_ready(struct script_texts *texts, const struct request *request);
/* *out_text is borrowed until the next call of another of these functions. */
bool script_texts_find(struct script_texts *texts,
                       const struct script_sha *sha,
                       struct bytes *out_text);

#endif
