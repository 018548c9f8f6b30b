/* Keeps the requests of one client connection in the order in which they were submitted.
 *
 * DESIGN (docs/decisions/0040-pipeline-order.md)
 *
 * Requests that must stay in order share a lane: by default one for the whole connection. If it or
 * its keyspace has chosen order per shard, there is one per Raft shard and one per leaderless key,
 * as there is at the level `one`. Only the head of a lane is routed freely: it may be parked (made
 * to wait for a leader), retried or sent to another shard. A request behind it goes out early only
 * if it can follow its predecessor exactly: to the same leader, in the same term. Otherwise it is
 * held until it is the head.
 *
 * - The leader appends a write only behind its predecessor (node/router/forward/forwarding.c), and
 * Raft commits a log prefix, so the write cannot take effect without it.
 * - No write follows one that gets no entry (node/router/engine/unlogged_write.h).
 * - A read whose answer comes before its predecessor's runs again.
 * - Reads of several shards go out together, and are checked afterwards (pipeline_reads.c).
 * - Leaderless rounds on this node run together, and take effect in turn (lanes_turn_of).
 * - Writes to several shards may commit as a group (node/router/cross_shard/pipeline_groups.h).
 * - A held read need not hold up the write behind it (node/router/request/attached_reads.h).
 *
 * While a keyspace is resharded, a key stays in the lane of its old shard. Keys are assigned to new
 * lanes only when all lanes are empty: after a keyspace has changed, new requests wait in the
 * backlog until the earlier ones are answered. A request with keys in several lanes also waits
 * there until the lanes are empty, and then runs alone, except that held requests may join its
 * transaction (node/router/cross_shard/grouping.h).
 */
#ifndef Q_NODE_ROUTER_REQUEST_PIPELINE_H
#define Q_NODE_ROUTER_REQUEST_PIPELINE_H

#include "base/bytes.h"
#include "base/ids.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "base/os/hash_table.h"
#include "core/cluster/map.h"
#include "core/raft/log.h"
#include "db/op.h"
#include "db/reply_outcome.h"
#include "node/parts.h"

struct node_request;
struct token;

/* Which errors make a pipeline refuse all requests until pipeline_resume. */
enum on_error {
    ON_ERROR_CONTINUE,
    ON_ERROR_HALT, /* Errors that a client would retry. */
    /* Like ON_ERROR_HALT, and also refusals that a client would not retry. Those are not stored
     * under the request id, so a client that has lost the reply repeats the write. It could then
     * succeed, out of order with the later requests. */
    ON_ERROR_STRICT
};

#define PIPELINE_LATE_TEXT                                                                         \
    "an earlier command of this connection did not end in time; nothing was done"
#define PIPELINE_FAILED_WRITE_TEXT "an earlier write of this pipeline failed; nothing was done"
#define PIPELINE_HALTED_TEXT                                                                       \
    "an earlier command of this connection failed; nothing was done. Send CLIENT ON-ERROR HALT "   \
    "or STRICT again, then repeat the commands in order"

/* One connection's ordering state. Zeroed = new. It must not move while requests refer to it. */
struct pipeline {
    enum on_error on_error;
    enum reply_outcome halt_cause; /* Valid while is_halted. */
    /* In: the connection's requests share no causal token, so the pipeline itself remembers their
     * writes, in `newest_write` and `raft_writes`. */
    bool keeps_writes;
    bool shows_versions;  /* In: its client may see the version of any write. */
    bool orders_by_shard; /* In: its client needs no order across shards. */
    /* Out: a write in doubt keeps the connection from shards that may serve others. Its owner
     * should close it, so that the client gets a new one. */
    bool is_stuck;
    bool holds_up_other_shard; /* The barrier's shard is not that of the request behind it. */
    bool is_halted;
    bool has_had_doubt;  /* A write of the connection has ended with an unknown outcome. */
    bool is_exclusive;   /* The only queued request has keys of several lanes. */
    bool has_moved_keys; /* Held requests may name groups that no longer have their keys. */
    bool keeps_one_lane; /* A queued request has full order, may cross shards, or may publish. */
    /* In: the number of replies whose published messages are still being sent to subscribers, and
     * the shard of the last such reply. Until router_resume_pipeline, requests for other shards
     * wait. */
    uint32_t announcing_count;
    group_id announcing_group;
    uint32_t window; /* Held requests to release together; restarts at 1 after a rejection. */
    /* The lane of all requests since the lanes were empty, if there is just one. */
    uint64_t only_lane;
    uint64_t id; /* 0 = not used yet. */
    /* The ticket of the last request that has entered, and of the last that a halt lets run. */
    uint64_t last_ticket;
    uint64_t halted_after;
    /* The lane of the first request since the lanes were empty, which is usually the only lane, and
     * its last request or NULL. The tails of other lanes are in the router's table. */
    uint64_t first_lane;
    struct node_request *first_lane_tail;
    size_t queued_count;
    uint64_t map_version;      /* The cluster map's version when the lanes were last empty. */
    uint64_t progress_ms;      /* When a success last released a held request. */
    hlc_time newest_write;     /* Largest timestamp of its acknowledged leaderless writes. */
    struct token *raft_writes; /* Owned: its acknowledged writes to Raft shards; NULL = none. */
    struct list backlog;
    struct buf doubts; /* Full order: the writes in doubt (pipeline_barrier.c). */
    /* Owned: the empty write that settles one of `doubts`, or NULL. */
    struct node_request *barrier;
};

/* How a request commits with its neighbours in the pipeline, to keep their order across shards. */
enum pipeline_group {
    PIPELINE_NO_GROUP,
    PIPELINE_COMMANDS, /* The shards run the commands (db/cross_shard/shard_commands.h). */
    PIPELINE_ROWS      /* The coordinator runs them, as it does transactions. */
};

/* A request's place in its pipeline. Zeroed = none. */
struct pipeline_place {
    struct node_request *previous; /* Predecessor in the lane; NULL = this is the head. */
    struct node_request *next;
    union {
        struct hash_link tail_link; /* In a lane: in the table of tails, if it is the last. */
        struct list link;           /* In the backlog. */
    };
    uint64_t lane;
    uint64_t ticket;  /* Counts the pipeline's requests from 1. */
    raft_term term;   /* For a write in flight: the only term in which it can enter the log. */
    uint64_t carrier; /* For a read: id of the write that it is attached to; 0 = none. */
    /* For a read that others may overlap: a time that its shard had committed when it started. It
     * becomes 0 if the read's keys may have changed since. */
    hlc_time unchanged_since;
    enum pipeline_group group;
    bool is_queued; /* The request is in a lane. */
    bool is_in_backlog;
    bool is_exempt;    /* In: bypass the lanes, because another request holds this one's place. */
    bool is_chainable; /* The next request of the lane may follow this attempt. */
    bool is_stale;     /* This attempt followed one that was given up. */
    bool overlaps;     /* It may be in flight together with requests for other shards. */
    bool starts_alone; /* Do not join the predecessor's transaction again. */
};

/* Whether the pipeline's requests to the keyspace keep their order across its shards. */
static inline bool pipeline_spans_shards(const struct pipeline *pipeline,
                                         const struct cluster_keyspace *keyspace)
{
    return keyspace->order == CLUSTER_ORDER_PARTIAL ? !pipeline->orders_by_shard
                                                    : keyspace->order == CLUSTER_ORDER_FULL;
}

/* The same for a Raft keyspace only. `keyspace` may be NULL. */
static inline bool pipeline_spans_raft_shards(const struct pipeline *pipeline,
                                              const struct cluster_keyspace *keyspace)
{
    return keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT &&
           pipeline_spans_shards(pipeline, keyspace);
}

static inline bool pipeline_halts(const struct pipeline *pipeline,
                                  const struct pipeline_place *place)
{
    return pipeline->is_halted && place->ticket > pipeline->halted_after;
}

/* Releases what the pipeline owns. None of its connection's requests may be in flight. */
void pipeline_deinit(struct pipeline *pipeline);
/* Makes `to` the heir of the writes in doubt of `from`, for a connection that goes on in another
 * pipeline. `from` may have no request in flight, and `to` no write in doubt. */
void pipeline_pass_doubts(struct pipeline *from, struct pipeline *to);
/* Records that a command of the connection was refused or has an unknown outcome, in the node or in
 * the front end. This may halt the pipeline. */
void pipeline_note_outcome(struct pipeline *pipeline, enum reply_outcome outcome);
/* The same, but a halt lets the requests up to `ticket` run: they came before that command. */
void pipeline_note_outcome_at(struct pipeline *pipeline,
                              enum reply_outcome outcome,
                              uint64_t ticket);
/* Call it when the pipeline's announcing_count has fallen to 0. */
void router_resume_pipeline(struct router *router, struct pipeline *pipeline);
/* Accepts requests again after a halt. `on_error` sets which errors halt the pipeline next. */
void pipeline_resume(struct pipeline *pipeline, enum on_error on_error);
/* The error for the requests of a halted pipeline. */
enum error_code pipeline_halt_error(const struct pipeline *pipeline);
/* Returns the keyspace's id if all requests like `op` share one lane, and so may be in flight
 * together. That holds for reads and writes of named keys in a Raft keyspace that has full order or
 * a single shard. Otherwise returns KEYSPACE_NONE. `keyspace` may be NULL. */
keyspace_id pipeline_single_lane(const struct pipeline *pipeline,
                                 enum op op,
                                 const struct cluster_keyspace *keyspace);

#endif
