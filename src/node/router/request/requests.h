/* The router's interface to the other parts of the node. An "unlisted" request is in the list of
 * deadlines, but in no state's list. */
#ifndef Q_NODE_ROUTER_REQUEST_REQUESTS_H
#define Q_NODE_ROUTER_REQUEST_REQUESTS_H

#include "node/links/peer_message.h"
#include "node/raft/replica.h"
#include "node/router/request/deadlines.h"
#include "node/router/request/dispatch_queue.h"
#include "node/router/request/remote_request.h"
#include "node/router/router.h"

/* A value for a request's group: the request is to run as a transaction, once its pipeline lets
 * it. */
#define GROUP_SEVERAL ((group_id)UINT32_MAX)

/* Requests beyond options.parked_max that a node takes if they release a transaction's locks. */
#define RELEASES_RESERVE 8
/* A write with a larger reply is logged, because its reply could not wait for memory. */
#define UNLOGGED_REPLY_MAX ((size_t)1024 * 1024)

/* request/completion.c */
/* Moves the request back to SUBMITTED, which leaves it unlisted. */
void request_unlink_state(struct router *router, struct node_request *request);
/* Ends a write with OUTCOMEUNKNOWN. */
void request_finish_unknown(struct router *router, struct node_request *request);
/* Ends the request with an error that promises no effect, or with OUTCOMEUNKNOWN if an earlier
 * attempt is in doubt. */
void request_refuse(struct router *router,
                    struct node_request *request,
                    const char *prefix,
                    const char *text);
/* Ends the request and calls `done`, unless the reply is a redirect or out of pipeline order. */
void request_finish(struct router *router, struct node_request *request, struct bytes reply);
void request_fail(struct router *router,
                  struct node_request *request,
                  const char *prefix,
                  const char *format,
                  ...) __attribute__((cold, format(printf, 4, 5)));

/* request/keyspaces.c */
/* Returns false, after refusing the request, if its keyspace is missing or does not support it. */
bool keyspace_admits(struct router *router, struct node_request *request);

/* request/requests.c */
/* The requests in flight. */
struct request_load {
    size_t count;
    size_t poll_count; /* Long polls among them. */
    size_t bytes;
    size_t result_bytes; /* See results.h. */
    /* The part of `bytes` that one large request, exempt from the limit, takes. */
    size_t large_bytes;
    uint64_t served_total; /* Total of the requests for user data submitted since the start. */
};
struct request_load requests_load(const struct router *router);
/* The limit on request_load.bytes. */
size_t requests_bytes_max(const struct router *router);
/* Whether the request waits for an event. A read of changes may also just fetch a page. */
static inline bool is_long_poll(const struct node_request *request)
{
    const struct request *asked = &request->request;
    return op_has(asked->op, COMMAND_POLLS) &&
           (asked->op != OP_CHANGES || asked->b == CHANGES_WAIT);
}
/* Whether this attempt of a write may go without a log entry if it changes nothing: its caller
 * allows that, it has no request id, and it is alone in its lane. */
bool write_may_skip_log(const struct node_request *request);
/* For such a write: whether one of its connection has ever ended with an unknown outcome. */
bool write_follows_doubt(const struct node_request *request);
/* Counts a new request for one existing group, and gives it its deadline and its place in its
 * pipeline. Returns true if the caller must start it; otherwise it is held, or was refused. */
bool request_enter(struct router *router, struct node_request *request, group_id group);
/* Whether reads have used up this turn's budget. */
bool router_has_read_enough(const struct router *router);

/* forward/forwarding.c */
/* Moves an unlisted request to FORWARDED. Returns false if it cannot be sent now. */
bool forward_send(struct router *router, struct node_request *request, node_id to);
/* Returns the forwarded request if the caller must start it, which cannot wait; otherwise NULL. */
struct node_request *forward_receive(struct router *router,
                                     node_id from,
                                     const struct peer_header *,
                                     struct reader *r);
/* The request that waits for the reply to that forward; NULL = none does. */
struct node_request *forward_find(struct router *router, uint64_t id);
void forward_reply_receive(struct router *router, node_id from, struct reader *r);
/* Sends RETRY, with the group's leader if this node knows it. */
void forward_send_retry(struct router *router, const struct remote_request *remote);
/* Answers a remote request with RETRY and frees it. */
void forward_reply_retry(struct router *router, struct node_request *request);

/* forward/retry.c */
/* Makes an unlisted request wait for a leader. */
void request_park(struct router *router, struct node_request *request);

/* read/time_tick.c */
/* A leader's clock for expiry. It is never behind a timestamp that the replica has issued or
 * seen. */
uint64_t time_tick_clock_ms(const struct router *router, const struct replica *replica);
/* Proposes an OP_TICK when keys are due to expire. */
void time_tick_turn(struct router *router, struct replica *replica);
/* When time_tick_turn will have something to do; UINT64_MAX when nothing is known to be due. */
uint64_t time_tick_deadline(struct router *router, struct replica *replica);

/* read/watch_changes.c */
/* Answers OP_CHANGES at once. For a leaderless shard, adds the reported writes to the request's
 * causal token. */
void changes_answer(struct router *router,
                    const struct changes *changes,
                    struct node_request *request,
                    const struct request *asked);

/* scan/key_count.c */
/* Starts counting the keys that exist now and have not expired by shard time. */
void key_count_begin(struct router *router, struct machine *machine, struct node_request *request);

/* scan/scan_snapshot.c */
void scan_snapshots_turn(struct router *router);
uint64_t scan_snapshots_deadline(const struct router *router);
void scan_snapshots_stop(struct router *router);

/* engine/attached_serving.c */
/* Serves one attached read that waits for this entry, into the batch's replies; a long read
 * continues on a snapshot. Returns false if there is none. */
bool attached_reads_serve(struct router *router,
                          struct replica *replica,
                          raft_index index,
                          const struct raft_entry *entry,
                          struct buf *replies);

/* engine/lease_read.c */
/* Lets a new leader announce its lease duration to the group, if that has changed. */
void lease_read_turn(struct replica *replica);

/* engine/raft_events.c */
/* Matches an applied entry with its request. The reply is at `reply_start` in
 * replica_batch_replies. */
void requests_applied(struct router *router,
                      struct replica *replica,
                      raft_index index,
                      raft_term term,
                      size_t reply_start);
/* Call it before the replica applies an entry, or serves a read that is attached to one. */
void requests_entry_due(struct router *router, const struct replica *replica);
/* Counts a slice of the suspended entry `index` as execution time of its request. */
void requests_entry_suspended(struct router *router, struct replica *replica, raft_index index);
/* Delivers the replies of a batch that has been written to the storage engine. */
void requests_deliver(struct router *router, struct replica *replica);
/* Reroutes unconfirmed reads and parked requests after a change of leadership. */
void requests_role_changed(struct router *router, struct replica *replica);
/* Reroutes or refuses the reads of a replica that has been quarantined. */
void requests_on_quarantine(struct router *router, struct replica *replica);
/* Call it when a snapshot at `index` has been installed: the outcome of the proposals up to there
 * is unknown. */
void requests_on_snapshot(struct router *router, struct replica *replica, raft_index index);
/* Answers or reroutes all requests of a replica that is being removed. */
void requests_on_leave(struct router *router, struct replica *replica);
void requests_leave(struct router *router, struct replica *replica);

/* engine/raft_read.c */
void requests_reads_confirmed(struct router *router,
                              struct replica *replica,
                              uint64_t context,
                              raft_index index);
void requests_serve_ready(struct router *router, struct replica *replica);
/* Serves the reads that an earlier turn had no time for. */
void requests_continue_reads(struct router *router, struct replica *replica);
/* Resumes the reads in the state DUE whose wait may be over. */
void requests_resume_due(struct router *router, struct replica *replica);

/* dispatch/lifecycle.c */
struct router *router_new(struct node_context *ctx, struct links *links, struct groups *groups);
/* Call it after requests_stop, and after the replicas have been freed. */
void router_free(struct router *router);
/* Allocate and free this part's state of a peer. */
void router_peer_added(struct peer *peer);
void router_peer_freed(struct peer *peer);
/* Call it when the peer has restarted or its connection has broken: the outcome of what was
 * forwarded there is unknown. */
void router_peer_lost(struct router *router, node_id peer);
/* Forgets which forwards the peer's earlier process has sent. */
void router_peer_restarted(struct peer *peer);
/* Allocate and free the router's state of a shard, and of a Raft replica. */
void router_route_added(struct route *route);
void router_route_freed(struct route *route);
void router_replica_added(struct replica *replica);
void router_replica_freed(struct replica *replica);
/* Resets the turn's read budget, and starts the requests that pipelines have released. */
void requests_begin_turn(struct router *router);

/* dispatch/redirect.c */
/* Routes an unlisted request to the group that has its keys now. */
void request_regroup(struct router *router, struct node_request *request);
void redirect_turn(struct router *router);
uint64_t redirect_deadline(const struct router *router);

/* dispatch/request_timeouts.c */
/* Answers everything that is in flight. */
void requests_stop(struct router *router);
/* Refuses all requests with `text`. Only requests that wait for a leader may be in flight. */
void requests_refuse_all(struct router *router, const char *text);
void requests_tick(struct router *router);
uint64_t requests_deadline(const struct router *router);

/* dispatch/routing.c */
/* Submits a request to one existing group, without the checks of router_submit. */
void request_submit(struct router *router, struct node_request *request, group_id group);
/* Takes the request of a PEER_FORWARD or PEER_FORWARD_ORDERED. */
void requests_receive(struct router *router,
                      node_id from,
                      const struct peer_header *header,
                      struct reader *r);
/* Empties the queue of request/dispatch_queue.h. */
void requests_dispatch(struct router *router);
/* Routes an unlisted request again. */
void request_route(struct router *router, struct node_request *request);
/* Call it when the group has left the map, by a reshard or with its keyspace, and its replica is
 * gone. Its requests go to their new groups. Returns false while writes wait for their outcome: the
 * route must then stay. */
bool requests_group_gone(struct router *router, group_id group);

#endif
