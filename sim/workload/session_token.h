/* Gives the simulator access to the causal token of a node's RESP session. It is a separate file
 * because the session's private headers clash with the simulator's names. */
#ifndef Q_SIM_WORKLOAD_SESSION_TOKEN_H
#define Q_SIM_WORKLOAD_SESSION_TOKEN_H

struct session;
struct token;

/* Returns the writes that the session depends on, borrowed. NULL if there are none, or no
 * session. */
const struct token *session_token_of(const struct session *session);

#endif
