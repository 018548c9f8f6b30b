/* What an isolated node (front/session/failover.h) does to connections of its stand-alone
 * listeners.
 *
 * A command that needs the leader of a Raft keyspace gets an error without waiting for its
 * deadline, and its connection is closed, so that the client looks for another node. Leaderless
 * keyspaces, `local` and `causal` reads, and keyspaces with a leader in reach are served as usual.
 */
#ifndef Q_FRONT_RESP_CLUSTER_ISOLATION_H
#define Q_FRONT_RESP_CLUSTER_ISOLATION_H

#include "front/commands.h"

struct front;

/* The node is isolated, and reaches no leader of the Raft keyspace that the connection has
 * selected. This one on any listener. */
bool isolation_affects(const struct resp_session *resp);
/* For a prepared request. True after printing an error; the connection then closes. */
bool isolation_refuses(struct call *call);
/* For a printed reply: closes the connection if that is an error of the isolation. */
void isolation_note_reply(struct resp_session *resp, struct bytes printed);
/* Ends the requests that wait for a leader. When the isolation `is_new`, subscribers are
 * disconnected too, because they would miss messages without knowing. */
void isolation_end_waits(struct front *front, bool is_new);

#endif
