/* The state of the router, and what only its files call. */
#ifndef Q_NODE_ROUTER_PRIVATE_H
#define Q_NODE_ROUTER_PRIVATE_H

#include "node/router/attached_reads.h"
#include "node/router/fetching.h"
#include "node/router/map_change.h"
#include "node/router/pipeline_lanes.h"
#include "node/router/requests.h"
#include "node/router/shard_engine.h"
#include "node/router/state.h"

/* Of the hash tables that every request passes. */
#define REQUEST_BUCKETS_MIN 4096

struct reply_elsewhere;

struct router {
    /* The parts below; borrowed. */
    struct node_context *ctx;
    struct links *links;
    struct groups *groups;
    const struct leaderless_ops *leaderless;
    struct copies *copies;

    /* Requests. Each is in the list of its state and in `deadlines`. */
    size_t request_count;
    size_t poll_count;    /* Those among them with COMMAND_POLLS. */
    size_t request_bytes; /* The sum of their body_size. */
    uint64_t last_request_id;
    struct list deadlines; /* Sorted by deadline. */
    struct list counting;
    struct fetching fetching;
    keyspace_id cross_slot;              /* See keyspace_note_cross_slot. */
    struct map_change cross_slot_change; /* Records `cross_slot` in the cluster map. */
    struct list map_retries; /* Changes of the cluster map that wait for their next attempt. */
    uint64_t map_retry_at_ms;
    struct lanes lanes;
    struct attached_reads attached;
    struct hash_table forwarded; /* By id. */
    size_t read_bytes;           /* Replies of reads in this turn. */
    uint64_t read_ms;            /* The time that they took. */
    struct buf spare_reply;      /* Empty; the room of the last read's reply, for the next. */
    size_t parked_count;
    uint64_t parked_retry_at_ms;
    struct list unsettled;      /* Requests whose keys are on their way to another group ... */
    uint64_t unsettled_at_ms;   /* ... and the next try. */
    struct list scan_snapshots; /* Held, or about to be taken. */
    size_t scan_snapshot_count;
    struct waits *waits;             /* Owned; NULL until a command blocks. */
    struct list inquiries;           /* Shards with writes in doubt (resolver.c). */
    uint64_t check_at_ms;            /* The next look of forward_check.c; 0 = none. */
    struct cross_shard *cross_shard; /* Owned. */
    struct scripting *scripting;     /* Owned; NULL until it is needed. */
};

/* The request that a link of a state's list belongs to. */
static inline struct node_request *request_at(struct list *link)
{
    return LIST_ITEM(link, struct node_request, link);
}

/* requests.c */
/* Answers one that was not submitted and was asked for in vain; nothing was done. */
void request_refuse_unsubmitted(struct node_request *request, const char *prefix, const char *text);
/* Encodes it anew, with its token as that is now. */
void request_encode_token(struct router *router, struct node_request *request);
/* Also moves the request to its place in `deadlines`. */
void request_set_deadline(struct router *router,
                          struct node_request *request,
                          uint64_t deadline_ms);
bool request_is_write(const struct node_request *request);

/* routing.c */
/* Ends it: nothing was done, unless an earlier attempt is in doubt; the keyspace is gone. */
void request_refuse_gone(struct router *router, struct node_request *request);
/* The first attempt of a request that was submitted. */
void request_first_try(struct router *router, struct node_request *request);
/* Routes the requests of a list again. */
void requests_route_all(struct router *router, struct list *from);

/* raft_engine.c */
/* Whether an entry that this leader proposes now finds its keys where they are in the applied
 * state. If not, it may be sent on to another shard when it is applied, and a write that followed
 * it would come first. */
bool request_keys_stay(const struct replica *replica);

/* request_timeouts.c */
/* Its shard has answered that it is locked as a whole. If the lock's coordinator has died, that can
 * outlast a request timeout, so the request gets up to another one. A caller's own timeout stays.
 */
void request_wait_for_pause(struct router *router, struct node_request *request);

/* reading.c */
/* A leader begins a linearizable read. */
void request_start_read(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Queues a read that may be served once `index` is applied. */
void request_make_ready(struct replica *replica, struct node_request *request, raft_index index);
/* True when the state must not be read, and the request has been sent elsewhere. */
bool request_is_turned_away(struct router *router,
                            struct replica *replica,
                            struct node_request *request);
/* Answers from what the replica has applied, if that is fresh enough. */
void request_read_local(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Reads for one that is confirmed, and in no list but `deadlines`: it has waited for shard time,
 * or has nothing to wait for. */
void request_read_again(struct router *router,
                        struct replica *replica,
                        struct node_request *request);

/* leasing.c */
/* Leader: serves a read by its lease, now or when the state has caught up. False: it takes a round.
 */
bool leasing_read(struct router *router, struct replica *replica, struct node_request *request);

/* answering.c */
/* Takes the request out of all lists and releases its body. */
void request_unlink(struct router *router, struct node_request *request);
/* Another node refused it without doing anything: passed on, unless an earlier attempt is in doubt.
 */
void request_refused_elsewhere(struct router *router,
                               struct node_request *request,
                               struct bytes reply);
/* It is a write that request_unknown goes on with, instead of ending it. */
bool request_survives_doubt(const struct node_request *request);
/* The write may or may not happen: it is resolved, tried again when its id makes that safe, or else
 * answered so. */
void request_unknown(struct router *router, struct node_request *request);
/* It certainly did not happen here: tried again elsewhere. */
void request_retry(struct router *router, struct node_request *request);

/* causality.c */
/* What the request carries of its client's token, in `memory` or borrowed from the request; empty =
 * nothing. Its group is known. */
struct bytes causality_to_send(const struct router *router,
                               const struct node_request *request,
                               uint8_t memory[TOKEN_SIZE_MAX]);
/* The client sees what the replica here has of a raft shard: its token, which is there, says so. */
void causality_show(struct router *router, struct node_request *request);
/* It is a causal read, and this replica has all that its client has seen of the shard. */
bool causality_is_here(const struct replica *replica, const struct node_request *request);
/* It is about to go to a leader, here or elsewhere, ... */
void causality_ask_leader(const struct node_context *ctx, struct node_request *request);
/* ... which has answered it, its shard being at that time. */
void causality_confirmed(struct router *router, const struct node_request *request, hlc_time time);

/* keyspaces.c */
bool keyspace_is_leaderless(const struct node_context *ctx, keyspace_id id);
/* The group of a request that concerns one alone, and was admitted. */
group_id keyspace_group_of(const struct node_context *ctx, const struct request *request);

/* elsewhere.c */
void elsewhere_init(struct router *router);
/* The group it was sent to does not have its keys, and said so; nothing was done. */
void request_elsewhere(struct router *router,
                       struct node_request *request,
                       const struct reply_elsewhere *elsewhere);
/* True when the replica, which leads, has handed the keys over or is about to: then the request has
 * been sent on its way. */
bool elsewhere_turns_away(struct router *router,
                          struct replica *replica,
                          struct node_request *request);
/* True for a SCAN whose node may not know all shards that have keys of this replica's by now: then
 * it has been told to ask again. */
bool elsewhere_delays_scan(struct router *router,
                           struct replica *replica,
                           struct node_request *request);

/* forwarding.c */
/* The term that a write forwarded now would be bound to; 0 = none is known. */
raft_term forward_term(const struct router *router, group_id group);
/* A remote write that cannot be proposed now must not wait here. */
bool forward_is_ordered(const struct node_request *request);
/* Whether it is a remote read that its origin and this leader confirm alone, at *out_index. */
bool forward_confirms_read(const struct replica *replica,
                           const struct node_request *request,
                           raft_index *out_index);
/* A remote write is in the log, and the next one of its lane may follow it. */
void forward_note_chainable(struct router *router, const struct node_request *request);
/* Gives up the forwards of the route that `is_lost` selects: reads are sent again, and writes are
 * in doubt. Returns their number. */
typedef bool (*forward_filter_fn)(const struct router *router,
                                  const struct node_request *request,
                                  const void *context);
size_t forward_give_up(struct router *router,
                       struct route *route,
                       forward_filter_fn is_lost,
                       const void *context);
/* A replica of the group is here and knows its leader. Otherwise route->hint says who leads. */
bool route_knows_leader(const struct route *route);
/* `leader` is known to lead the group: what was forwarded to others will hardly be answered by
 * them. */
void forward_leader_changed(struct router *router, struct route *route, node_id leader);

/* acknowledged.c */
/* Answers OP_ACKNOWLEDGED, at once or when enough replicas have everything up to
 * request->index; then, with what there is, when its time is up. */
void acknowledged_read(struct router *router,
                       struct replica *replica,
                       struct node_request *request,
                       const struct request *asked);
void acknowledged_time_is_up(struct router *router, struct node_request *request);

/* watching.c */
/* Answers OP_CHANGES, at once or when there is something. The request is in no list but
 * `deadlines`. */
void changes_read(struct router *router,
                  struct replica *replica,
                  struct node_request *request,
                  const struct request *asked);
/* It waits for changes, and the replica here would not hear of any: the leader has to answer. */
bool changes_need_leader(const struct replica *replica, const struct node_request *request);
/* It has waited for as long as it may: its answer has the entry 0. */
void changes_answer_nothing(struct router *router, struct node_request *request);

/* scatter.c */
/* Takes a request that concerns several groups; false when one group can do it. It may be answered
 * at once. */
bool scatter_submit(struct router *router, struct node_request *whole);

/* scan.c */
/* What a cursor stands for. */
struct scan_stop {
    group_id group;     /* Asked next, ... */
    uint64_t place;     /* ... from this place of its keys on. */
    uint64_t place_end; /* What it has behind is somebody else's turn: slots. */
    uint64_t next;      /* The cursor of the group behind it; 0 = none. */
    uint64_t base;      /* Its own cursor for a place: base + (place >> shift). */
    unsigned shift;
};
/* Of the orders by place and by shard. False: no call of SCAN made that cursor. The keyspace is
 * there. */
bool scan_stop_at(const struct node_context *ctx,
                  keyspace_id keyspace,
                  uint64_t cursor,
                  struct scan_stop *out_stop);
/* Appends what a group has replied at `stop`, with a cursor of the keyspace for its own. */
void scan_reply_at(const struct scan_stop *stop,
                   const struct request *request,
                   struct bytes of_group,
                   struct buf *out);
/* Takes a SCAN where there are, or may come to be, several groups; else false. */
bool scan_submit(struct router *router, struct node_request *whole);

/* counting.c */
void counting_start(struct router *router, struct replica *replica, struct node_request *request);
void counting_stop(struct node_request *request);

/* expiring.c */
/* True when the read, in no list, was put off until shard time is `due_ms`; false when there is
 * nothing to wait for (0). */
bool expiring_wait(struct replica *replica, struct node_request *request, uint64_t due_ms);

/* cross_slot.c */
void cross_slot_turn(struct router *router);

#endif
