/* The gate: decides who is a peer of a closed cluster
 * (docs/decisions/0212-peers-prove-a-secret.md).
 *
 * A node is *closed* if its cluster has version 8, and a client needs a password to change users.
 * It then takes messages only from connections that have proved the cluster's secret
 * (net/peer/greeting.h). Any node has its own gate, also a cell.
 *
 * A closed node without a secret draws one. The member with the lowest id offers its own to the
 * others, and calls it *settled* once all have proved it. Until a node has heard that, it still
 * trusts whoever claims to be a member, so that closing a cluster locks none out. A settled secret
 * is never replaced. Another node gets it for the password of `admin` (peer_login.h), or because an
 * administrator invites its address.
 */
#ifndef Q_SERVER_GATE_GATE_H
#define Q_SERVER_GATE_GATE_H

#include "net/peer/greeting.h"

struct gate;
struct server;

/* Call when the server has its node and users. Returns Q_OK, or an error with a message if the
 * stored secret cannot be read. The caller owns the gate. */
int gate_new(struct server *server, struct gate **out_gate, char *error, size_t error_size);
/* Call when no connection and no hasher job is left. `gate` may be NULL. */
void gate_free(struct gate *gate);
/* Call after each turn of the front end. */
void gate_turn(struct gate *gate, uint64_t now_ms);

/* Borrowed from the gate, like the next. */
const struct peer_guard *gate_guard(const struct gate *gate);
/* The secret that connections must prove; NULL = none is demanded. */
const struct secret *gate_demanded_secret(const struct gate *gate);
/* Handles a frame with FRAME_GREETING from another cell of this process. */
void gate_receive_local(struct gate *gate, const struct frame *frame);

#endif
