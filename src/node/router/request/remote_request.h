/* The state of a request that another node has forwarded to this one (node/router/forward). */
#ifndef Q_NODE_ROUTER_REQUEST_REMOTE_REQUEST_H
#define Q_NODE_ROUTER_REQUEST_REMOTE_REQUEST_H

#include "node/router/request/node_request.h"

struct remote_request {
    struct node_request base;
    node_id origin;
    node_id via; /* The node that relayed it and will relay the reply, or NODE_NONE. */
    uint64_t origin_incarnation;
    uint64_t origin_id;
    bool is_ordered;    /* It must be proposed on arrival or sent back; it cannot wait here. */
    bool follows_write; /* An earlier write of its connection was unanswered when it was sent. */
    bool has_reads;     /* Its origin has reads that wait for this write to be applied there. */
    bool follows_doubt; /* A write of its connection has ended with an unknown outcome. */
    uint8_t stream;     /* If it is ordered: a hash of its connection and its shard. */
    uint16_t waited_ms; /* For an ordered write: request_waited_ms at its origin. */
    /* The term in which the origin's replica followed this node when it was sent; 0 = none. */
    raft_term origin_term;
    hlc_time offered;   /* See forward/own_copy.h; 0 = no offer. */
    bool is_same;       /* The offered copy has the value that was read. */
    struct token token; /* Storage for base.token, the causal token. */
    struct buf hint;    /* Owned: encoded hinted-handoff data for the reply; empty = none. */
};

static inline bool request_is_remote(const struct node_request *request)
{
    return request->is_remote;
}

/* Whether the request arrived as PEER_FORWARD_ORDERED. Such a write must be proposed at once or
 * sent back. */
static inline bool forward_is_ordered(const struct node_request *request)
{
    return request_is_remote(request) && ((const struct remote_request *)request)->is_ordered;
}

#endif
