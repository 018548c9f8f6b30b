/* Stops new locks on the keys that a reshard is about to freeze.
 *
 * The gate is in the memory of a shard's leader, which answers MOVED instead of proposing the lock.
 * Plain commands and reservations (reservations.h) pass the gate, and so do transactions that
 * already have one of the keys. Correctness does not depend on the gate: a frozen key is never
 * migrated while it is locked.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_LOCK_GATE_H
#define Q_NODE_ROUTER_CROSS_SHARD_LOCK_GATE_H

#include "core/raft/log.h"
#include "node/parts.h"

#include <stdbool.h>

struct node_request;
struct replica;

/* Replaces the gate's slots. The shard must take part in a reshard. */
void lock_gate_close(struct replica *replica, uint16_t from, uint16_t end);
void lock_gate_open(struct replica *replica);
/* Returns the gate's first slot with a key that a transaction holds or waits for; SLOT_COUNT =
 * none. */
uint16_t lock_gate_first_locked(const struct replica *replica);
/* Whether an entry that is not applied yet may lock a key behind the gate. */
bool lock_gate_has_pending(const struct replica *replica);
/* Checks a well-formed entry that the leader is about to propose. Returns false after answering the
 * request. */
bool lock_gate_admits(struct router *router, struct replica *replica, struct node_request *request);

#endif
