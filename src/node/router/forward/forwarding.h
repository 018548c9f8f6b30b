/* Forwards requests to the leader, and decides what follows an attempt that fails. */
#ifndef Q_NODE_ROUTER_FORWARD_FORWARDING_H
#define Q_NODE_ROUTER_FORWARD_FORWARDING_H

#include "node/links/peer_message.h"
#include "node/router/request/requests.h"

struct forwarding {
    struct hash_table by_id;    /* The requests that are FORWARDED. */
    struct list deferred_reads; /* See large_replies.h. */
    struct list inquiries;      /* Shards with writes in doubt (outcome_lookup.h). */
    struct buf spare_reply;     /* An empty buffer that own_copy.c reuses. */
    uint64_t check_at_ms;       /* When forward_check_tick is due; 0 = never. */
    uint64_t users_changed;     /* That of the map at the end of the node's last turn. */
};

/* abandon.c */
/* forward_abandon gives up the route's forwards that `is_lost` selects: reads are sent again, and
 * writes are in doubt. It returns their number. */
typedef bool (*forward_filter_fn)(const struct router *router,
                                  const struct node_request *request,
                                  const void *context);
size_t forward_abandon(struct router *router,
                       struct route *route,
                       forward_filter_fn is_lost,
                       const void *context);
/* Gives up the forwards that went to or through the peer. */
void forward_peer_lost(struct router *router, node_id peer);
/* The group has a new leader: stops waiting the full timeout for forwards to other nodes. */
void forward_leader_changed(struct router *router, struct route *route, node_id leader);

/* forwarding.c */
void forwarding_init(struct router *router);
void forwarding_deinit(struct router *router);
/* After a change of users, nothing is forwarded to a Raft shard until this is called. The front
 * end's turn follows, and cancels the requests that have lost their rights. */
void forwarding_end_turn(struct router *router);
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
/* The term that a write forwarded now would be bound to; 0 = none is known. */
raft_term forward_term(const struct router *router, group_id group);
/* Records that a forwarded write is in the log, so the next one of its lane may follow it. */
void forward_note_chainable(struct router *router, const struct node_request *request);
/* Call it when the request goes to another group. */
void forward_start_over(struct node_request *request);
/* Whether a local replica knows the leader. Otherwise route->hint is used. */
bool route_knows_leader(const struct route *route);

/* retry.c */
/* Makes an unlisted request wait for a leader. */
void request_park(struct router *router, struct node_request *request);
/* Makes an unlisted write that cannot be logged yet wait, here or on its client's node. */
void request_delay(struct router *router, struct node_request *request);
/* Whether request_handle_unknown would retry this write or look up its outcome, and not end it. */
bool request_is_retryable(const struct node_request *request);
/* Retries a write in doubt if that is safe, or looks up its outcome, or answers OUTCOMEUNKNOWN. */
void request_handle_unknown(struct router *router, struct node_request *request);
/* Routes the request again after an attempt that certainly had no effect. */
void request_retry(struct router *router, struct node_request *request);

#endif
