/* What the files of pipeline_lanes.h call in each other. Each request here has a pipeline. */
#ifndef Q_NODE_ROUTER_REQUEST_PIPELINE_PRIVATE_H
#define Q_NODE_ROUTER_REQUEST_PIPELINE_PRIVATE_H

#include "node/router/request/router_state.h"

/* The lane of a Raft shard is its group id; the others lie above all group ids. */
#define LANE_FULL_ORDER (UINT64_C(1) << 32)
#define LANE_KEY_BIT    (UINT64_C(1) << 63)
#define LANE_SEVERAL    (UINT64_C(2) << 32)

/* Whether the request has been sent to its Raft shard, and has not been taken back. */
static inline bool lanes_is_in_flight(const struct node_request *request)
{
    return request->state == REQUEST_PROPOSED || request->state == REQUEST_FORWARDED ||
           request->state == REQUEST_READING || request->state == REQUEST_READY ||
           request->state == REQUEST_ANSWERED;
}

static inline bool lanes_is_leaderless(const struct node_context *ctx,
                                       const struct node_request *request)
{
    return (request->order.lane & LANE_KEY_BIT) != 0 ||
           (request->order.lane == LANE_FULL_ORDER &&
            keyspace_is_leaderless(ctx, request->request.keyspace));
}

/* pipeline_lanes.c */
/* Appends the request to its lane. Returns false if it has to wait until the lanes are empty. */
bool lanes_try_queue(struct router *router, struct node_request *request);
/* The first request of a lane, or of the backlog; NULL if that is empty. */
struct node_request *lanes_head(const struct router *router,
                                const struct pipeline *pipeline,
                                uint64_t lane);
struct node_request *lanes_backlog_first(struct pipeline *pipeline);
/* Has a held request started in the next turn, never from within another request's reply callback.
 * Accepts NULL. */
void lanes_wake(struct router *router, struct node_request *request);

/* pipeline_barrier.c */
/* Whether the request must wait for a barrier. */
bool barrier_holds_up(const struct node_request *request);
/* Sends the barrier for the oldest write in doubt, unless one is under way. */
void barrier_send(struct router *router, const struct node_request *head);
/* Call it when the request has ended in doubt. */
void barrier_note_doubt(const struct node_context *ctx,
                        const struct node_request *request,
                        struct attempt_id attempt);

/* pipeline_reads.c */
/* Whether the request is a read that may be in flight with reads of other shards. */
bool overlap_admits(const struct router *router, const struct node_request *request);
/* Call it when such a read starts. */
void overlap_begin(const struct router *router, struct node_request *read);
/* Call it when a read with `unchanged_since` ends, also on behalf of another node. */
void overlap_check_keys(struct router *router, struct node_request *read);
/* Keeps a reply until the read heads its lane. Returns false if the read must run again instead. */
bool overlap_keep_reply(struct router *router, struct node_request *read, struct bytes reply);
/* No reply begins with this byte. It begins a note that is kept in place of a reply, whose value is
 * read when it is due (forward/own_copy.h). */
#define OVERLAP_NOTE 0
/* Whether the ANSWERED head of a lane has kept a note, and is due. */
bool overlap_lacks_value(const struct node_request *head);
/* Call it when the head of a lane is about to be answered. */
void overlap_pass_on(const struct node_request *read);
/* Answers the ANSWERED head of a lane. If its reply is stale, it and the reads behind it become
 * HELD instead, and the result is false. */
bool overlap_deliver(struct router *router, struct node_request *head);

/* pipeline_tokens.c */
/* Call it before the request starts. */
void pipeline_update_token(struct router *router, struct node_request *request, bool was_held);
/* Call it when a write has been acknowledged. */
void pipeline_note_write(struct pipeline *pipeline, const struct node_request *request);

#endif
