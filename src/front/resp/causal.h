/* Tracks a RESP connection's causal dependencies in a token. In leaderless keyspaces each
 * connection is a causal session: it never reads anything older than what it has read or written,
 * or than what those values depend on. A client carries its token to another connection by calling
 * Q.TOKEN on the old one and Q.AFTER on the new one. */
#ifndef Q_FRONT_RESP_CAUSAL_H
#define Q_FRONT_RESP_CAUSAL_H

#include "front/resp/session.h"

/* Returns the connection's token, allocating it on first use. */
struct token *resp_causal_token(struct resp_session *resp);

/* Handles a command's option AFTER. Returns false after printing an error. */
bool resp_causal_after(struct call *call, struct bytes text);
/* Checks the option WITHMETA. Returns false after printing an error. */
bool resp_causal_may_have_meta(struct call *call);
/* Prints what WITHMETA adds after the value: version, token, level and age in ms. */
void resp_causal_print_meta(const struct slot *slot, struct buf *out);

#endif
