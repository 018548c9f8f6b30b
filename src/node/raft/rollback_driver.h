/* Runs the rollback check (core/cluster/boot/rollback_check.h) for a node's replicas.
 *
 * A node that starts on an old copy of its data directory could break the promises (votes and
 * acknowledged entries) that it has made. So each replica asks its peers what they remember of it
 * before it takes part in Raft. This module also records the peers' promises, to answer their
 * queries.
 */
#ifndef Q_NODE_RAFT_ROLLBACK_DRIVER_H
#define Q_NODE_RAFT_ROLLBACK_DRIVER_H

#include "node/links/peer_message.h"
#include "node/raft/replica.h"

/* Starts the check, for a replica that was loaded at startup or created later. A new replica is
 * checked too, because the directory may be an old copy from before this node had the replica. */
void rollback_driver_start(struct replica *replica);
/* Call it after the map has changed: unfinished checks may have to ask other peers. */
void rollback_driver_follow_map(struct groups *groups);
void rollback_driver_tick(struct groups *groups);
void rollback_driver_receive_question(struct groups *groups,
                                      node_id from,
                                      const struct peer_header *header,
                                      struct reader *r);
void rollback_driver_receive_answer(struct groups *groups, node_id from, struct reader *r);
/* Asks the peers that have not answered again in the next turn. */
void rollback_driver_ask_now(struct groups *groups);
/* Writes a text that names the peers still waited for, for status and logs. Returns its length. */
size_t rollback_driver_text(const struct groups *groups, char *out, size_t size);
/* Records the term and index that a peer's Raft message promises. */
void rollback_driver_note_message(struct replica *replica,
                                  node_id from,
                                  const struct raft_message *message);
/* Records a new incarnation of the peer. */
void rollback_driver_on_peer_restart(struct groups *groups, node_id from, uint64_t incarnation);
/* Appends this node's starts, and all that it remembers of its peers (docs/formats/recover.md). */
void rollback_driver_save(const struct groups *groups, struct buf *out);
/* Takes that over at a start. It skips peers and replicas that are gone. `r` may be empty. */
void rollback_driver_restore(struct groups *groups, struct reader *r);
uint64_t rollback_driver_deadline(const struct groups *groups);
/* Whether the replica may handle that Raft message. */
bool rollback_driver_admits(const struct replica *replica, const struct raft_message *message);
/* Whether a replica that may not take part in Raft yet lacks that peer's answer. */
bool rollback_driver_waits_for(const struct groups *groups, node_id id);

#endif
