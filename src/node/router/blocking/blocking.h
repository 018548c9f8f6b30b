/* Commands that wait for another client's write (docs/decisions/0065-blocking-commands.md).
 *
 * The node that has the client's connection keeps a *waiter* (waiters.c), and registers its
 * condition (db/blocking.h) with the shard's leader over a *channel* (wait_channels.c). The leader
 * keeps a queue for each key (wait_queues.c) and grants the first waiters an attempt when the key
 * has elements. The client's node then sends the command's non-blocking form as an ordinary
 * request. The leader never pops by itself, so nothing of this is replicated, and a registration
 * that is lost or stale can delay a client but cannot lose an element.
 */
#ifndef Q_NODE_ROUTER_BLOCKING_BLOCKING_H
#define Q_NODE_ROUTER_BLOCKING_BLOCKING_H

#include "node/router/request/requests.h"

/* Takes a request that its keyspace has admitted and that may wait. It may be answered at once. */
void blocking_submit(struct router *router, struct node_request *request);
/* router_cancel of a request in state REQUEST_BLOCKED. */
void blocking_cancel(struct router *router, struct node_request *request);

/* PEER_WAIT and PEER_WAIT_REPLY. */
void blocking_receive(struct router *router,
                      node_id from,
                      const struct peer_header *header,
                      struct reader *r);
/* The leader is about to log keys of another shard. */
void blocking_keys_arrive(struct router *router, const struct replica *replica);
void blocking_entries_logged(struct router *router, const struct replica *replica);
/* Entry `index` is applied next. */
void blocking_entry_due(struct router *router,
                        struct replica *replica,
                        raft_index index,
                        const struct raft_entry *entry);
/* Entry `index` was applied; its batch is not committed. */
void blocking_entry_applied(struct router *router, struct replica *replica, raft_index index);
/* The replica has another role or leader, is quarantined, or goes. */
void blocking_replica_changed(struct router *router, struct replica *replica, bool is_leaving);
/* The peer restarted or its connection broke. */
void blocking_peer_lost(struct router *router, node_id peer);
void blocking_group_gone(struct router *router, group_id group);

/* Grants and starts the attempts that have become possible. No batch may be open. */
void blocking_serve(struct router *router);
void blocking_turn(struct router *router);
uint64_t blocking_deadline(const struct router *router);
/* After all other requests have been answered: answers the waiters, and frees everything. */
void blocking_stop(struct router *router);

#endif
