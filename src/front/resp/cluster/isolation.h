/* Makes an isolated node, one that cannot reach a majority (front/session/failover.h), fail fast on
 * its stand-alone listeners.
 *
 * A command that needs the leader of a Raft keyspace gets an error without waiting for its
 * deadline, and its connection is closed, so that the client looks for another node. Leaderless
 * keyspaces, `local` and `causal` reads, and keyspaces with a reachable leader are served as usual.
 */
#ifndef Q_FRONT_RESP_CLUSTER_ISOLATION_H
#define Q_FRONT_RESP_CLUSTER_ISOLATION_H

#include "front/commands.h"

struct front;

/* Returns whether the node is isolated and reaches no leader of the connection's Raft keyspace.
 * Applies to any kind of listener. */
bool isolation_affects(const struct resp_session *resp);
/* Checks a prepared request. Returns true after printing an error; the connection then closes. */
bool isolation_refuses(struct call *call);
/* Closes the connection if the printed reply is an error caused by the isolation. */
void isolation_note_reply(struct resp_session *resp, struct bytes printed);
/* Fails the requests that wait for a leader. If the isolation has just begun (`is_new`), also
 * disconnects subscribers, which would otherwise miss messages without knowing. */
void isolation_end_waits(struct front *front, bool is_new);

#endif
