/* Connects client connections to the memory ledger (base/resources/ledger.h). A large request
 * reserves memory while it arrives, and connections with unread replies are closed when a command
 * waits for their memory. */
#ifndef Q_NET_LISTENER_CONNECTION_MEMORY_H
#define Q_NET_LISTENER_CONNECTION_MEMORY_H

#include "base/resources/budget.h"

struct connection;

/* Reserves memory for the copies of the request that is arriving, and sets `awaits_memory` if it
 * must wait. `held_size` is all the memory that the connection holds. */
void connection_reserve_request(struct connection *connection, size_t held_size);
void connection_release_request(struct connection *connection);
/* The `is_stalled` callback of struct budget_holder. */
bool connection_is_stalled(struct budget_holder *held);

/* The functions below require a budget that has a ledger, and whose holders are all connections. */

/* Call once per ledger tick. Wakes the connections whose reservation no longer waits. */
void connections_poll_claims(struct budget *budget);
/* Frees memory for a waiting claim by closing connections whose replies stay unread. Returns false
 * once slow readers hold no more than the clients' limit, or the wait has taken too long.
 *
 * If another client stalls during the wait and has to be closed, new slow readers are still
 * arriving, so waiting for them to read is pointless. `flooded_drain`, which the caller keeps, is
 * then set to the ledger's drain_number, and slow readers are closed immediately.
 */
bool connections_drain(struct budget *budget, uint64_t *flooded_drain);

#endif
