/* The leader's side of dropping a replica for space (control/lifecycle/replica_drop.h).
 *
 * The leader makes the replica a learner. Once that is committed, it grants the drop. Both steps
 * need a majority of the keyspace's replication factor to be current without that replica.
 * reconfiguration.h promotes the learner again when it has caught up. If another replica asks to be
 * dropped before then, it becomes the learner and the first learner becomes a voter again, but only
 * after the grants to the first have expired.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_DEMOTION_H
#define Q_NODE_CONTROL_REBALANCE_DEMOTION_H

#include "node/links/peer_message.h"
#include "node/raft/replica.h"

/* The request that a leader works on. Starts zeroed. */
struct demotion {
    node_id node; /* NODE_NONE = there is none. */
    struct drop_message request;
    uint64_t asked_at_ms;
    raft_index commit_index;  /* The commit index when the request arrived. */
    raft_index granted_index; /* The last grant's entry; a learner must have it to be promoted. */
    uint32_t repeats;         /* How often the grant with that entry was repeated. */
    raft_term turn_term;      /* The term in which `turn_until_ms` was set. */
    uint64_t turn_until_ms;   /* No voter takes the learner's place before this time. */
    raft_term refused_term;   /* The last term in which a refusal for --span-zones was logged. */
};

/* Notes a request, unless another is pending or it cannot be met. */
void demotion_ask(struct demotion *demotion,
                  struct replica *leader,
                  node_id from,
                  const struct drop_message *request);
bool demotion_is_pending(const struct demotion *demotion, const struct replica *leader);
/* Demotes or grants, if the conditions hold. The leader's configuration must be committed and not
 * joint, and its map fresh. True if it has proposed a configuration. */
bool demotion_step(struct demotion *demotion, struct control *control, struct replica *leader);
/* Sends a request or a grant. It may be lost, so the replica keeps asking. */
void demotion_send(struct links *links, node_id to, const struct drop_message *message);

#endif
