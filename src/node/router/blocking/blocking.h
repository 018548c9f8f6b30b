/* Runs blocking commands such as BLPOP, which wait for another client's write
 * (docs/decisions/0065-blocking-commands.md).
 *
 * The node that has the client's connection keeps a *waiter* (waiters.c), and registers its
 * condition (db/blocking.h) with the shard's leader over a *channel* (wait_channels.c). The leader
 * keeps a queue for each key (wait_queues.c) and grants the first waiters an *attempt* when the key
 * has elements. The client's node then sends the command's non-blocking form as an ordinary
 * request. The leader never pops by itself, so none of this state is replicated, and a registration
 * that is lost or stale can delay a client but cannot lose an element.
 */
#ifndef Q_NODE_ROUTER_BLOCKING_BLOCKING_H
#define Q_NODE_ROUTER_BLOCKING_BLOCKING_H

#include "node/router/request/requests.h"

/* Takes a blocking request that its keyspace has admitted. The request may be answered at once. */
void blocking_submit(struct router *router, struct node_request *request);

/* Handles PEER_WAIT and PEER_WAIT_REPLY. */
void blocking_receive(struct router *router,
                      node_id from,
                      const struct peer_header *header,
                      struct reader *r);
/* Call it when the replica has logged the entries from `first` on. */
void blocking_entries_logged(struct router *router,
                             const struct replica *replica,
                             raft_index first);
/* Call it before entry `index` is applied. */
void blocking_entry_due(struct router *router,
                        struct replica *replica,
                        raft_index index,
                        const struct raft_entry *entry);
/* Call it after entry `index` was applied, before its batch is written to the engine. */
void blocking_entry_applied(struct router *router, struct replica *replica, raft_index index);
/* Call it when the replica has another role or leader, is quarantined, or is being removed. */
void blocking_replica_changed(struct router *router, struct replica *replica, bool is_leaving);
/* Call it when the peer has restarted or its connection has broken. */
void blocking_peer_lost(struct router *router, node_id peer);
void blocking_group_gone(struct router *router, group_id group);

/* Grants and starts the attempts that have become possible. Must not be called while a batch of
 * entries is being applied. */
void blocking_serve(struct router *router);
void blocking_turn(struct router *router);
uint64_t blocking_deadline(const struct router *router);
/* Answers the waiters and frees everything, at shutdown. Call it after all other requests have been
 * answered. */
void blocking_stop(struct router *router);

#endif
