/* Client connections and the memory ledger (base/resources/ledger.h). A large request reserves
 * memory while it arrives, and unread replies give way to a command that waits. */
#ifndef Q_NET_LISTENER_CONNECTION_MEMORY_H
#define Q_NET_LISTENER_CONNECTION_MEMORY_H

#include "base/resources/budget.h"

struct connection;

/* Reserves for the copies of the request that is arriving, and sets `awaits_memory`. The connection
 * holds `held_size` bytes in all. */
void connection_reserve_request(struct connection *connection, size_t held_size);
void connection_release_request(struct connection *connection);
/* For struct budget_holder. */
bool connection_is_stalled(struct budget_holder *held);

/* In the following, the budget has a ledger, and all its holders are connections. */

/* Once for each tick of the ledger: wakes the connections that need wait no longer. */
void connections_poll_claims(struct budget *budget);
/* For a claim that waits: closes connections whose replies stay unread. False when slow readers
 * hold no more than the clients' limit. If a client that stalled during the wait has to be closed,
 * waiting for the next ones is of no use: `flooded_drain`, which the caller keeps, then becomes the
 * ledger's drain_number, and slow readers are closed at once. */
bool connections_drain(struct budget *budget, uint64_t *flooded_drain);

#endif
