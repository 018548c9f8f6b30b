/* Runs core/cluster/boot/rollback_check for a node: may this process take part, and what peers have
 * promised. */
#ifndef Q_NODE_RAFT_ROLLBACK_DRIVER_H
#define Q_NODE_RAFT_ROLLBACK_DRIVER_H

#include "node/links/peer_message.h"
#include "node/raft/replica.h"

/* The replica has recovered, or starts at run time: what it holds is what will be judged. (The
 * directory may be an old copy, from before this node had a replica of the group at all.) */
void rollback_driver_start(struct replica *replica);
/* The map has changed: replicas that still ask may have to ask others. */
void rollback_driver_follow_map(struct groups *groups);
void rollback_driver_tick(struct groups *groups);
void rollback_driver_receive_question(struct groups *groups,
                                      node_id from,
                                      const struct peer_header *header,
                                      struct reader *r);
void rollback_driver_receive_answer(struct groups *groups, node_id from, struct reader *r);
/* Asks at the next turn those that have not answered. */
void rollback_driver_ask_now(struct groups *groups);
/* Whom it waits for, for status and log. Returns its length. */
size_t rollback_driver_text(const struct groups *groups, char *out, size_t size);
/* Takes note of what the message to that group promises. */
void rollback_driver_note_message(struct replica *replica,
                                  node_id from,
                                  const struct raft_message *message);
/* Another process of the peer has been heard. */
void rollback_driver_on_peer_restart(struct groups *groups, node_id from, uint64_t incarnation);
uint64_t rollback_driver_deadline(const struct groups *groups);

#endif
