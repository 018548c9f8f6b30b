/* A request as a caller submits it to the node (router_submit), with the state that the node keeps
 * for it. Fields marked "In" are set by the caller, and those marked "Out" by the node. */
#ifndef Q_NODE_ROUTER_REQUEST_NODE_REQUEST_H
#define Q_NODE_ROUTER_REQUEST_NODE_REQUEST_H

#include "base/ids.h"
#include "base/list.h"
#include "core/leaderless/token.h"
#include "db/request.h"
#include "node/router/request/pipeline.h"
#include "node/router/request/request_parts.h"
#include "node/router/request/request_state.h"
#include "node/router/request/request_times.h"

#define REQUEST_INLINE_ARGS  3
#define REQUEST_INLINE_BYTES 64

/* What dispatch does with a request that is ROUTING. */
enum dispatch_step {
    DISPATCH_START,   /* Makes its first attempt. */
    DISPATCH_ROUTE,   /* Makes another attempt in the same group. */
    DISPATCH_REGROUP, /* Finds the group that has its keys now. */
    DISPATCH_REDIRECT /* Follows its reply, which says that its keys have moved or are locked. */
};

/* One request in flight. The caller owns it and keeps it until `done` or router_cancel. */
struct node_request {
    struct request request; /* In: its bytes are copied during router_submit (request_body.h). */
    uint32_t timeout_ms;    /* In: 0 = the node's default. */
    group_id decided_in;    /* Out: the home shard, if it ran as a transaction; else 0. */
    hlc_time decided_at;    /* Out, if that published: by when the home had decided; else 0. */
    /* In: called exactly once, maybe from within router_submit; `reply` (db/reply.h) is borrowed
     * during the call. */
    void (*done)(struct node_request *request, struct bytes reply);
    enum error_code error; /* Out: that of the reply, which need not be searched for it. */
    /* In, also while in flight: a write before this one in its pipeline has failed, so this one is
     * refused with that error instead of making a further attempt. */
    enum error_code earlier_error;
    void *owner; /* In: for the caller. */
    /* In: the caller has just submitted another request, whose reading of the clock also serves for
     * this request's deadline. */
    bool shares_clock;
    /* In: if this write of a pipeline changes nothing, it needs no log entry, and then gets no
     * `version` (engine/unlogged_write.h). A later write would have to wait for its answer, so the
     * caller sets this only if it has none at hand. The node may clear it. */
    bool may_skip_log;
    bool only_here;     /* In, leaderless SCAN: skip the shards without a local replica. */
    bool is_of_restore; /* In: it may use a keyspace whose restore is unfinished. */
    bool is_taking;     /* Out: a blocking command has a pop under way. */
    /* In: the shard of an OP_CHANGES, an OP_ACKNOWLEDGED (WAIT) or an OP_DBSIZE; 0 = the whole
     * keyspace. */
    group_id only_group;
    /* In: the other Raft keyspace that a MOVE or COPY writes to; KEYSPACE_NONE = there is none. */
    keyspace_id destination;
    bool flushes_all; /* In: its flush also empties all other Raft keyspaces with a number. */
    bool lists_all;   /* In, SCAN from 0: the page may have all keys, as of one moment. */
    /* In: the slots (db/keys/slot_set.h) that SCAN, DBSIZE, KEYS, RANDOMKEY and a flush cover; NULL
     * = all. A script, transaction or flush borrows them for as long as the node runs. */
    const struct slot_set *slots;
    /* In and out: the client's causal token, which the reply advances. Borrowed until `done`; may
     * be NULL. */
    struct token *token;
    struct dot version; /* Out: version of the key that was written or found; hlc 0 = none. */
    /* Out, leaderless read: the merged version vector of the replicas that answered. May be
     * NULL. */
    struct vector *seen;
    /* In: the request takes effect after the earlier ones of this pipeline. Borrowed until `done`;
     * NULL = unordered. */
    struct pipeline *pipeline;
    /* In: called at most once, when a blocking command starts to wait; it may call router_unblock.
     * NULL = the command never waits, as in a transaction. */
    void (*blocked)(struct node_request *request);
    /* In, may be NULL: called when a write is still in doubt at its deadline. If it returns true,
     * the write gets another request timeout, as long as its outcome may still be found. */
    bool (*awaits_outcome)(struct node_request *request);
    /* In, may be NULL: a transaction across shards reports the version of its writes in each shard,
     * before they can appear in a change feed. A further attempt reports new versions. */
    void (*stamped)(struct node_request *request, group_id shard, hlc_time version);
    /* In, leaderless: how the node retries the request (leaderless/rounds/retry.h). Borrowed until
     * `done`; NULL = it waits for the first replica that it reaches. */
    const struct retry_policy *retry;
    struct request_times times; /* Out: the node adds to it. */

    /* The remaining fields are private to the node. First those that several folders share. */
    struct list link;          /* In the list of its state. */
    struct list deadline_link; /* In router->deadlines. */
    struct hash_link id_link;  /* In the table of forwards, or in that of attached reads. */
    struct pipeline_place order;
    enum request_state state; /* Changed by request_move alone. */
    group_id group;           /* The shard that the request is routed to. */
    uint64_t id;
    uint64_t deadline_ms;
    struct payload *payload; /* One reference. NULL only for a small read (request_body.h). */
    size_t body_size;        /* The request's share of router->request_bytes. */
    struct bytes *heap_args; /* Owned: request.args, unless they fit in `inline_args`. */
    raft_index index;
    raft_term term;
    uint64_t read_now_ms;  /* The leader's clock at the first try of a read; 0 = none. */
    uint32_t attempts;     /* How often it was sent to a guessed replica. */
    uint32_t turned_away;  /* Rejections because keys had moved or were locked. */
    uint32_t reservation;  /* See cross_shard/reservations.h; 0 = it has met no lock. */
    uint32_t extended_ms;  /* Added to the deadline for a stalled node or a paused shard. */
    node_id forwarded_to;  /* The last recipient, or NODE_NONE. Callers may read it. */
    node_id only_to;       /* The node to inspect, or the leaderless replica to try first. */
    bool waits_for_script; /* It is parked because a script holds it up. */
    bool is_part;          /* Part of an admitted request, so exempt from the limits. */
    bool is_guarded;       /* An unfinished restore refuses it (restore_guard.h). */
    bool is_remote;        /* Another node has forwarded it: it is a struct remote_request. */
    bool maybe_executed;   /* An earlier attempt may take effect. */
    bool refused;          /* The request has ended and certainly had no effect. */
    bool is_unlogged;      /* A write that waits or has waited here like a read. */

    /* Only the router's folder NAME may look into `of_NAME` (scripts/tidy.py). */
    struct request_accounts of_request;
    struct forward_attempt of_forward;
    struct read_attempt of_read;
    struct engine_attempt of_engine;

    /* What the request keeps while it is in one state (request_state.h). */
    union {
        struct {
            enum dispatch_step step;
            struct payload *redirect; /* One reference to the reply, or NULL. */
        } routing;                    /* ROUTING */
        struct payload *early_reply;  /* ANSWERED: one reference. */
        uint64_t again_ms;            /* UNSETTLED: time of the next try. */
        struct {
            size_t reply_start; /* Offset in replica_batch_replies. */
            size_t reply_size;  /* SIZE_MAX = the entry was overwritten. */
        } completing;           /* COMPLETING */
        uint64_t read_context;  /* READING */
        uint64_t due_ms;        /* DUE: the shard time that a read waits for. */
        struct round *round;    /* COORDINATED: owned. */
        struct {
            void *state;
            request_stop_fn stop;
        } work; /* BLOCKED, SCATTERED, TRANSACTING, COUNTING: see request_begin_work. */
    };

    /* The remaining fields are written before they are read, so they need no zeroing. */
    struct payload *held_reply; /* With is_unlogged: one reference, or NULL. */
    struct bytes inline_args[REQUEST_INLINE_ARGS];
    uint8_t inline_bytes[REQUEST_INLINE_BYTES]; /* The arguments of a small read. */
};

/* Abandons the request: `done` will not be called. A write may still take effect. */
void router_cancel(struct router *router, struct node_request *request);

static inline enum reply_outcome request_outcome(const struct node_request *request)
{
    return error_outcome(request->error);
}

/* Whether the request writes to other keyspaces than its own. It then runs as a transaction. */
static inline bool request_crosses_keyspaces(const struct node_request *request)
{
    return request->destination != KEYSPACE_NONE || request->flushes_all;
}

/* Gives a request that has ended its reply. */
static inline void request_answer(struct node_request *request,
                                  enum error_code error,
                                  struct bytes reply)
{
    request->error = error;
    request->done(request, reply);
}

/* Like assigning {.request = *asked}, but cheaper. */
static inline void node_request_init(struct node_request *request, const struct request *asked)
{
    const size_t from = sizeof request->request;
    request->request = *asked;
    memset((uint8_t *)request + from, 0, offsetof(struct node_request, held_reply) - from);
}

#endif
