/* The router's private state, and the functions that its files call in each other, from the lowest
 * folder up. A file may call those of its own and of earlier folders (docs/internals/node.md). An
 * "unlisted" request is in `deadlines`, but in no state's list. */
#ifndef Q_NODE_ROUTER_PRIVATE_H
#define Q_NODE_ROUTER_PRIVATE_H

#include "node/router/cross_shard/reservations.h"
#include "node/router/key_stats/hit_counts.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/long_runs/long_runs.h"
#include "node/router/map/map_change.h"
#include "node/router/read/async_read.h"
#include "node/router/request/attached_reads.h"
#include "node/router/request/origin.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/requests.h"
#include "node/router/scripts/long_scripts.h"
#include "node/router/shard_engine.h"
#include "node/router/state.h"

/* The minimum size of the hash tables on the request path. */
#define REQUEST_BUCKETS_MIN 4096
/* The time that reads may take in one turn. READ_REPLIES_MAX limits their size. */
#define READ_MS_MAX 4
/* The largest buffer that the router keeps as its `spare_reply`. */
#define SPARE_REPLY_MAX ((size_t)16 * 1024)

struct router {
    /* The lower parts of the node; borrowed. */
    struct node_context *ctx;
    struct links *links;
    struct groups *groups;
    /* The calls upwards, to a higher part of the node. */
    const struct leaderless_ops *leaderless;
    struct leaderless_shards *leaderless_shards;

    /* Requests. Each is in the list of its state and in `deadlines`. */
    size_t request_count;
    size_t poll_count;    /* The long polls among them. */
    size_t request_bytes; /* The sum of the requests' body_size. */
    size_t result_bytes;  /* The sum of their result_size (results.h). */
    /* A request above half the limit on request_bytes, which does not count toward it; or NULL. */
    const struct node_request *large_request;
    uint64_t last_request_id;
    uint64_t served_total; /* See struct request_load. */
    struct list deadlines; /* Sorted by deadline. */
    struct list routing;   /* See dispatch_queue.h. */
    bool is_dispatching;
    struct list counting;
    struct list assemblies; /* See gather_memory.h. */
    struct async_reads fetching;
    uint64_t unmarked_version;           /* The last map without a restore (restore_guard.h). */
    keyspace_id cross_slot;              /* See keyspace_note_cross_slot. */
    struct map_change cross_slot_change; /* Records `cross_slot` in the cluster map. */
    struct list map_retries; /* Changes of the cluster map that wait for their next attempt. */
    uint64_t map_retry_at_ms;
    struct pipeline_lanes lanes;
    struct attached_reads attached;
    struct hash_table forwarded; /* By id. */
    struct list deferred_reads;  /* See large_replies.h. */
    size_t read_bytes;           /* Size of the read replies of this turn. */
    uint64_t read_ms;            /* Time spent on reads in this turn. */
    struct buf spare_reply;      /* An empty buffer that reads reuse. */
    size_t parked_count;
    uint64_t parked_retry_at_ms;
    size_t first_retried;  /* The place of the route whose parked requests are retried first. */
    bool has_new_room;     /* Results have made room since the parked requests were last retried. */
    struct list unsettled; /* Requests whose keys are locked, or moving to another group. */
    uint64_t unsettled_at_ms; /* When `unsettled` is retried next. */
    struct reservations reservations;
    struct list scan_snapshots; /* Snapshots for scans that are held, or about to be taken. */
    size_t scan_snapshot_count;
    struct waits *waits;             /* Owned; NULL until a command blocks. */
    struct list inquiries;           /* Shards with writes in doubt (outcome_lookup.c). */
    uint64_t check_at_ms;            /* When forward_check_tick is due; 0 = never. */
    struct cross_shard *cross_shard; /* Owned. */
    struct scripting *scripting;     /* Owned; NULL until it is needed. */
    struct long_runs long_runs;
    struct long_scripts long_scripts;
    struct key_stats key_stats;
    struct hit_counts hit_counts;
    /* For each operation: how many tested writes in a row had an effect (unlogged_write.c). */
    uint8_t effects_in_row[OP_LIMIT];
    struct {
        uint64_t executed_ms; /* Total time of all long commands. */
        uint64_t began_ms;    /* When the running command began, or a few small ones before it. */
        int64_t work_before;
        size_t written_before; /* Bytes of batched writes before the running entry. */
        uint32_t entry_count;  /* Entries so far in the running batch. */
    } timing;                  /* See timing.h. */
};

/* The request that a link of a state's list belongs to. */
static inline struct node_request *request_at(struct list *link)
{
    return LIST_ITEM(link, struct node_request, link);
}

/* request/causality.c */
/* Returns the encoded part of the client's causal token that travels with the request; may be
 * empty. The result is in `memory`, or borrowed from the request. request->group must be set. */
struct bytes causality_to_send(const struct router *router,
                               const struct node_request *request,
                               uint8_t memory[TOKEN_SIZE_MAX]);
/* Adds the state of the local Raft replica to request->token, which must not be NULL. */
void causality_show(struct router *router, struct node_request *request);
/* Whether the request is a causal read, and the replica has reached its token. */
bool causality_is_here(const struct replica *replica, const struct node_request *request);
/* Records the keyspace's version before the request goes to a local or remote leader. */
void causality_ask_leader(const struct node_context *ctx, struct node_request *request);
/* Records that the leader has answered the request at shard time `time`. */
void causality_confirmed(struct router *router, const struct node_request *request, hlc_time time);

/* request/completion.c */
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

bool keyspace_is_leaderless(const struct node_context *ctx, keyspace_id id);
/* The group of an admitted request that concerns only one. */
group_id keyspace_group_of(const struct node_context *ctx, const struct request *request);

/* request/requests.c */
/* Refuses a request before request_submit. */
void request_refuse_unsubmitted(struct node_request *request, const char *prefix, const char *text);
/* Encodes the request again with its current causal token. */
void request_encode_token(struct router *router, struct node_request *request);
bool request_is_write(const struct node_request *request);
/* Whether an entry proposed now will find its keys still in this shard. If not, it may be
 * redirected when it is applied, and a write that followed it would take effect first. */
bool request_keys_stay(const struct replica *replica);
/* Queues a read that may be served once `index` is applied. */
void request_make_ready(struct replica *replica, struct node_request *request, raft_index index);

/* forward/abandon.c */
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

/* forward/forwarding.c */
/* The term that a write forwarded now would be bound to; 0 = none is known. */
raft_term forward_term(const struct router *router, group_id group);
/* Records that a forwarded write is in the log, so the next one of its lane may follow it. */
void forward_note_chainable(struct router *router, const struct node_request *request);
/* Whether a local replica knows the leader. Otherwise route->hint is used. */
bool route_knows_leader(const struct route *route);

/* forward/retry.c */
/* Whether request_handle_unknown would retry this write or look up its outcome, and not end it. */
bool request_is_retryable(const struct node_request *request);
/* Retries a write in doubt if that is safe, or looks up its outcome, or answers OUTCOMEUNKNOWN. */
void request_handle_unknown(struct router *router, struct node_request *request);
/* Routes the request again after an attempt that certainly had no effect. */
void request_retry(struct router *router, struct node_request *request);

/* write/proposal.c */
/* Proposes a write's entry, and takes over the reference to it. `request` is NULL if no request
 * waits for the entry. Returns false after refusing or postponing the request. */
bool request_append(struct router *router,
                    struct replica *replica,
                    struct node_request *request,
                    struct payload *entry,
                    hlc_time hlc);

/* read/time_tick.c */
/* Call it with time_tick_clock_ms when a read continues. If shard time was rewound since the read
 * began, its own time would expire keys early and move the shard ahead again. Then this clears that
 * time and returns true, and the read must start over. */
bool time_tick_drop_rewound(struct node_request *read, uint64_t clock_ms);
/* Defers an unlisted read until shard time reaches `due_ms`. Returns false if that is 0, or the
 * replica does not lead. */
bool time_tick_wait(struct replica *replica, struct node_request *request, uint64_t due_ms);

/* read/wait_replicas.c */
/* Answers OP_ACKNOWLEDGED once enough replicas have reached request->index, or at its deadline with
 * the current count. */
void wait_replicas_read(struct router *router,
                        struct replica *replica,
                        struct node_request *request,
                        const struct request *asked);
void wait_replicas_expire(struct router *router, struct node_request *request);

/* read/watch_changes.c */
/* Answers an unlisted OP_CHANGES as soon as there are changes. */
void changes_read(struct router *router,
                  struct replica *replica,
                  struct node_request *request,
                  const struct request *asked);
/* Whether the request polls for changes that this replica would not receive, so that the leader
 * must answer. */
bool changes_need_leader(const struct replica *replica, const struct node_request *request);
/* Ends a poll for changes that has timed out. The reply has entry index 0. */
void changes_answer_nothing(struct router *router, struct node_request *request);

/* scatter/scatter.c */
/* Splits a request over several groups, and may answer it at once. Returns false if one group can
 * serve it. */
bool scatter_submit(struct router *router, struct node_request *whole);

/* scan/key_count.c */
/* Abandons the count of a request that is COUNTING. */
void key_count_stop(struct router *router, struct node_request *request);
void key_count_start(struct router *router, struct replica *replica, struct node_request *request);

/* scan/scan.c */
/* A decoded SCAN cursor. */
struct scan_stop {
    group_id group;     /* The group to ask next. */
    uint64_t place;     /* The key position at which the scan starts. */
    uint64_t place_end; /* With hash slots: the end of the group's run of slots. */
    uint64_t next;      /* The cursor of the following group; 0 = none. */
};
/* Decodes a cursor of SCAN_BY_PLACE. Returns false if it is invalid. The keyspace must exist. */
bool scan_stop_at(const struct node_context *ctx,
                  keyspace_id keyspace,
                  uint64_t cursor,
                  struct scan_stop *out_stop);
/* Appends a group's reply, with its cursor translated into one of the keyspace. */
void scan_reply_at(const struct scan_stop *stop,
                   const struct request *request,
                   struct bytes of_group,
                   struct buf *out);
/* Runs a SCAN that may involve several groups. Returns false for any other request. */
bool scan_submit(struct router *router, struct node_request *whole);

/* map/cross_slot.c */
void cross_slot_turn(struct router *router);

/* engine/lease_read.c */
/* Serves a read under the leader's lease, once the state has caught up. Returns false if the read
 * needs a ReadIndex round. */
bool lease_read_try(struct router *router, struct replica *replica, struct node_request *request);

/* engine/migrated_keys.c */
/* Returns true, after rerouting the request, if this leader has migrated the request's keys to
 * another shard or is about to. */
bool redirect_if_migrated(struct router *router,
                          struct replica *replica,
                          struct node_request *request);
/* Returns true, after telling it to retry, for a SCAN whose node may not know all shards that have
 * taken keys from this one. */
bool redirect_delays_scan(struct router *router,
                          struct replica *replica,
                          struct node_request *request);

/* engine/raft_read.c */
/* Begins a linearizable read, or the wait of an unlogged write, at the leader. */
void request_start_read(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Returns true, after rerouting or refusing the read, if the replica's state must not be read. */
bool request_divert_read(struct router *router,
                         struct replica *replica,
                         struct node_request *request);
/* Answers from what the replica has applied, if that is fresh enough. */
void request_read_local(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Executes an unlisted read that is confirmed or needs no confirmation. */
void request_read_again(struct router *router,
                        struct replica *replica,
                        struct node_request *request);

/* dispatch/redirect.c */
/* Handles a redirect reply (ELSEWHERE) to an unlisted request. */
void request_redirect(struct router *router, struct node_request *request, struct bytes reply);
void redirect_init(struct router *router);

/* dispatch/routing.c */
/* The checks of router_submit that every request passes. Returns false if it has ended, or has gone
 * to its feature. */
bool dispatch_admit(struct router *router, struct node_request *request);
/* router_submit for a request that never blocks. */
void dispatch_submit(struct router *router, struct node_request *request);
bool dispatch_group_gone(struct router *router, group_id group);
/* Makes the first attempt of a submitted request. */
void request_first_try(struct router *router, struct node_request *request);

#endif
