/* A request as a caller submits it to the node (router_submit), with the node's state of it. */
#ifndef Q_NODE_ROUTER_NODE_REQUEST_H
#define Q_NODE_ROUTER_NODE_REQUEST_H

#include "base/ids.h"
#include "base/list.h"
#include "core/leaderless/token.h"
#include "db/request.h"
#include "node/router/attempt.h"
#include "node/router/pipeline.h"
#include "node/router/request_state.h"

#define REQUEST_INLINE_ARGS  3
#define REQUEST_INLINE_BYTES 64

/* One request in flight. The caller owns it and keeps it until `done` or router_cancel. */
struct node_request {
    struct request request; /* In: its bytes are copied during router_submit (request_body.h). */
    uint32_t timeout_ms;    /* In: 0 = the node's default. */
    /* In: called exactly once, maybe from within router_submit; `reply` (db/reply.h) is borrowed
     * during the call. */
    void (*done)(struct node_request *request, struct bytes reply);
    void *owner;    /* In: for the caller. */
    bool only_here; /* In, leaderless SCAN: shards without a copy here are left out. */
    /* In, DBSIZE: counts the keys of this shard alone; 0 = of all. CHANGES, ACKNOWLEDGED: the
     * shard. */
    group_id only_group;
    /* In and out: what the client depends on, by now and then; borrowed until the end. NULL =
     * nothing, and nothing is told. */
    struct token *token;
    struct dot version; /* Out: of the key that was written or found; hlc 0 = none. */
    /* Of a read in a leaderless keyspace: gets what all replicas that answered had together. NULL =
     * nobody asks. */
    struct vector *seen;
    /* In: it takes effect after the earlier requests of this pipeline; borrowed until the end. NULL
     * = in any order. */
    struct pipeline *pipeline;
    /* In: lets a blocking command wait, without a deadline; NULL = it runs as in a transaction.
     * Called at most once, when it has to wait. It may call router_unblock. */
    void (*blocked)(struct node_request *request);

    /* Private to the node from here. */
    struct list link;          /* In the list of its state. */
    struct list deadline_link; /* In the list of all, by deadline. */
    struct hash_link id_link;  /* FORWARDED: in the table by id. */
    struct pipeline_place order;
    struct request_attempt attempt;
    enum request_state state; /* Changed by request_move alone. */
    uint64_t id;
    uint64_t deadline_ms;
    group_id group;          /* Whose keys it is about. */
    struct payload *payload; /* One reference. NULL only for a small read (request_body.h). */
    size_t body_size;        /* What it counts for among the bytes in flight. */
    uint64_t key_place;      /* A read: of its first argument; 0 = not computed. */
    struct bytes *heap_args; /* Owned: request.args, unless they fit in `inline_args`. */
    struct bytes inline_args[REQUEST_INLINE_ARGS];
    uint8_t inline_bytes[REQUEST_INLINE_BYTES]; /* The arguments of a small read. */
    raft_index index;
    raft_term term;
    uint64_t read_context;
    uint64_t confirms;    /* A causal read: what the leader's answer is good for (causality.c). */
    uint32_t attempts;    /* To find a replica. */
    uint32_t turned_away; /* So often by a group that did not have its keys. */
    uint64_t again_ms;    /* UNSETTLED: the next try. */
    uint64_t read_now_ms; /* Leader's clock when it was read first; 0 = not yet. */
    uint64_t due_ms;      /* DUE: the shard time it waits for. */
    node_id forwarded_to; /* Others may look: not NODE_NONE = it was sent to another node. */
    size_t reply_start;   /* COMPLETING: its part of the batch's replies; */
    size_t reply_size;    /* SIZE_MAX = another entry took its place. */
    uint32_t hops;        /* Nodes it was sent on to because another one named them. */
    uint32_t extended_ms; /* Added to its deadline for a busy node or a paused shard. */
    bool is_part;         /* Of a request that was let in as a whole. */
    node_id only_to;      /* INSPECT: the node that is to answer; NODE_NONE = this one. */
    bool maybe_executed;  /* An earlier attempt may take effect. */
    bool refused;         /* Ended without doing anything, surely. */
    struct round *round;  /* COORDINATED: owned. */
    void *counting;       /* COUNTING: the count under way. */
    void *parts;          /* SCATTERED: the state of whoever serves it, ... */
    request_cancel_fn cancel_parts; /* ... and how that is stopped. */
    struct waiter *waiter;          /* BLOCKED: owned. */
};

#endif
