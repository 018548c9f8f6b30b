/* A look into a node's RESP session. Its private headers clash with the simulator's names. */
#ifndef Q_SIM_WORKLOAD_SESSION_TOKEN_H
#define Q_SIM_WORKLOAD_SESSION_TOKEN_H

struct session;
struct token;

/* The writes that the session depends on; borrowed. NULL if there are none, or no session. */
const struct token *session_token_of(const struct session *session);

#endif
