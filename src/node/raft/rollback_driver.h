/* Runs core/cluster/boot/rollback_check for a node: may this process take part, and what peers have
 * promised. */
#ifndef Q_NODE_RAFT_ROLLBACK_DRIVER_H
#define Q_NODE_RAFT_ROLLBACK_DRIVER_H

#include "node/links/peer_message.h"
#include "node/raft/replica.h"

/* The replica has recovered, or starts at run time: what it holds is what will be judged. (The
 * directory may be an old copy, from before this node had a replica of the group at all.) */
void resume_driver_start(struct replica *replica);
/* The map has changed: replicas that still ask may have to ask others. */
void resume_driver_follow_map(struct groups *groups);
void resume_driver_tick(struct groups *groups);
void resume_driver_question(struct groups *groups,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r);
void resume_driver_answer(struct groups *groups, node_id from, struct reader *r);
/* Asks at the next turn those that have not answered. */
void resume_driver_hurry(struct groups *groups);
/* Whom it waits for, for status and log. Returns its length. */
size_t resume_driver_text(const struct groups *groups, char *out, size_t size);
/* Takes note of what the message to that group promises. */
void resume_driver_note(struct replica *replica, node_id from, const struct raft_message *message);
/* Another process of the peer has been heard. */
void resume_driver_meet(struct groups *groups, node_id from, uint64_t incarnation);
uint64_t resume_driver_deadline(const struct groups *groups);

#endif
