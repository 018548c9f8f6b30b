/* Looks up the outcome of a write whose answer was lost, so that its client need not get
 * OUTCOMEUNKNOWN (docs/decisions/0064).
 *
 * A client's write carries its origin: this process and a sequence number. When the write's outcome
 * is in doubt, the node sends OP_RESOLVE to the shard's leader, for all such writes of the shard at
 * once. That is a log entry without effect. Once it is applied, each of the writes either precedes
 * it or can never be committed, and the leader tells which from its recent replies
 * (node/raft/apply/reply_cache.h). An applied write gets its original reply; the others are sent
 * again.
 *
 * If the leader has forgotten a write, or a reshard has removed the shard, any replica that
 * remembers can tell. The node asks its own replica, and its peers with PEER_OUTCOMES
 * (node/router/forward/outcome_message.h), until the write's deadline.
 *
 *   OP_RESOLVE  a = process; one argument: for each write in ascending order, its sequence u64 and
 *               a timestamp u64 that precedes its entry
 *   reply       an array with, for each write, [version, its reply], 0 (absent) or nil (unknown)
 */
#ifndef Q_NODE_ROUTER_FORWARD_OUTCOME_LOOKUP_H
#define Q_NODE_ROUTER_FORWARD_OUTCOME_LOOKUP_H

#include "node/router/request/requests.h"

/* Call it before an attempt is proposed or forwarded. */
void outcome_lookup_note_attempt(const struct router *router,
                                 const struct route *route,
                                 struct node_request *request);
/* Records that a leader of the group has reported the entry with timestamp `time` as committed. */
void outcome_lookup_note_committed(struct router *router, group_id group, hlc_time time);
/* Whether this node knows of no recent commit in the group. The timestamp that it gives as the
 * lower bound of a new write would then be old. A leader that has dropped the replies from that
 * time could not prove that the write was never applied. */
bool outcome_lookup_lacks_recent_commit(const struct router *router, group_id group);

/* Starts the lookup for a write (see request_has_origin) that was proposed or forwarded. A late
 * answer to its forward is still accepted. */
void outcome_lookup_begin(struct router *router, struct node_request *request);
/* Call it at the deadline of a write that may be in a log. Returns true after extending the
 * deadline for a caller that `awaits_outcome`. Once no leader can tell the outcome, it does so only
 * once. */
bool outcome_lookup_extend(struct router *router, struct node_request *request);
/* Call it when the group has left the map. Returns false while writes to it wait for their
 * outcome. */
bool outcome_lookup_group_gone(struct router *router, group_id group);
/* Handles a PEER_OUTCOMES. */
void outcome_lookup_receive(struct router *router,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r);
void outcome_lookup_turn(struct router *router);
uint64_t outcome_lookup_deadline(const struct router *router);
/* Call it after all requests have been answered. */
void outcome_lookup_deinit(struct router *router);

/* At the leader: answers an OP_RESOLVE that has been applied. */
void outcome_lookup_answer(struct router *router,
                           struct replica *replica,
                           struct node_request *request);

#endif
