/* What a connection depends on: in leaderless keyspaces each connection is a causal session. It
 * reads nothing older than what it has read and written, nor than what that rests on. A client that
 * goes on elsewhere takes its token along: Q.TOKEN here, Q.AFTER there.
 */
#ifndef Q_FRONT_RESP_CAUSAL_H
#define Q_FRONT_RESP_CAUSAL_H

#include "front/resp/session.h"

/* The connection's token, made when it is needed first. */
struct token *resp_causal_token(struct resp_session *resp);

/* AFTER token, behind a command. False after printing an error. */
bool resp_causal_after(struct call *call, struct bytes text);
/* Does the command support WITHMETA in its keyspace? */
bool resp_causal_has_meta(const struct call *call);
/* WITHMETA. False after printing an error. */
bool resp_causal_may_have_meta(struct call *call);
/* What WITHMETA returns behind the value: version, token, level, age in ms. */
void resp_causal_print_meta(const struct slot *slot, struct buf *out);

#endif
