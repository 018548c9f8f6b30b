/* A request's way in and out of the router, and small steps that many features share. An
 * "unlisted" request is in the list of deadlines, but in no state's list. */
#ifndef Q_NODE_ROUTER_REQUEST_REQUESTS_H
#define Q_NODE_ROUTER_REQUEST_REQUESTS_H

#include "node/raft/replica.h"
#include "node/router/request/deadlines.h"
#include "node/router/request/dispatch_queue.h"
#include "node/router/request/keyspaces.h"
#include "node/router/request/remote_request.h"

/* A value for a request's group: the request is to run as a transaction, once its pipeline lets
 * it. */
#define GROUP_SEVERAL ((group_id)UINT32_MAX)

/* Requests beyond options.parked_max that a node takes if they release a transaction's locks. */
#define RELEASES_RESERVE 8
/* A write with a larger reply is logged, because its reply could not wait for memory. */
#define UNLOGGED_REPLY_MAX ((size_t)1024 * 1024)

/* completion.c */
/* Moves the request back to SUBMITTED, which leaves it unlisted. */
void request_unlink_state(struct router *router, struct node_request *request);
/* Ends a write with OUTCOMEUNKNOWN. */
void request_finish_unknown(struct router *router, struct node_request *request);
/* Ends the request with an error that promises no effect, or with OUTCOMEUNKNOWN if an earlier
 * attempt is in doubt. */
void request_refuse(struct router *router,
                    struct node_request *request,
                    enum error_code error,
                    const char *text);
/* Ends the request and calls `done`, unless the reply is a redirect or out of pipeline order. */
void request_finish(struct router *router, struct node_request *request, struct bytes reply);
void request_fail(struct router *router,
                  struct node_request *request,
                  enum error_code error,
                  const char *format,
                  ...) __attribute__((cold, format(printf, 4, 5)));
/* request_refuse with the error for a dropped keyspace. */
void request_refuse_gone(struct router *router, struct node_request *request);
/* Takes the request out of all lists and releases its body. */
void request_unlink(struct router *router, struct node_request *request);
/* Moves a request in flight to TRANSACTING, with its body, and from there back to HELD. */
void request_enter_transaction(struct router *router,
                               struct node_request *request,
                               void *member,
                               request_stop_fn stop);
void request_leave_transaction(struct router *router, struct node_request *request);
/* Ends the request with another node's refusal, unless an earlier attempt is in doubt. */
void request_refuse_remotely(struct router *router,
                             struct node_request *request,
                             struct bytes reply);

/* requests.c */
/* The requests in flight. */
struct request_load {
    size_t count;
    size_t poll_count; /* Long polls among them. */
    size_t bytes;
    size_t result_bytes; /* See results.h. */
    /* The part of `bytes` that one large request, exempt from the limit, takes. */
    size_t large_bytes;
    uint64_t served_total; /* Total of the requests for user data submitted since the start. */
    /* Total of the requests that groups have given back. They count again, even beyond the limit.
     */
    uint64_t returned_total;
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
/* The timestamp of the newest entry that this node knows the Raft shard to have committed. */
hlc_time route_committed_time(const struct route *route);
/* Refuses a request before request_submit. */
void request_refuse_unsubmitted(struct node_request *request,
                                enum error_code error,
                                const char *text);
/* Encodes the request again with its current causal token. */
void request_encode_token(struct router *router, struct node_request *request);
bool request_is_write(const struct node_request *request);
/* Whether an entry proposed now will find its keys still in this shard. If not, it may be
 * redirected when it is applied, and a write that followed it would take effect first. */
bool request_keys_stay(const struct replica *replica);
/* Queues a read that may be served once `index` is applied. */
void request_make_ready(struct replica *replica, struct node_request *request, raft_index index);

#endif
