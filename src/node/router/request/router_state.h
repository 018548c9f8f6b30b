/* What all folders of the router share: the requests in flight, and a pointer to each higher
 * folder's own state (docs/internals/node.md). */
#ifndef Q_NODE_ROUTER_REQUEST_ROUTER_STATE_H
#define Q_NODE_ROUTER_REQUEST_ROUTER_STATE_H

#include "node/router/request/attached_reads.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/requests.h"
#include "node/router/request/shard_engine.h"
#include "node/router/request/shard_state.h"

/* The minimum size of the hash tables on the request path. */
#define REQUEST_BUCKETS_MIN 4096
/* The time that reads may take in one turn. READ_REPLIES_MAX limits their size. */
#define READ_MS_MAX 4

struct router {
    /* The lower parts of the node; borrowed. */
    struct node_context *ctx;
    struct links *links;
    struct groups *groups;
    /* The calls upwards, to a higher part of the node. */
    const struct leaderless_ops *leaderless;
    struct leaderless_shards *leaderless_shards;

    /* The requests in flight. Each is in the list of its state and in `deadlines`. */
    size_t request_count;
    size_t poll_count;    /* The long polls among them. */
    size_t request_bytes; /* The sum of the requests' body_size. */
    size_t result_bytes;  /* The sum of their results' sizes (results.h). */
    /* A request above half the limit on request_bytes, which does not count toward it; or NULL. */
    const struct node_request *large_request;
    uint64_t last_request_id;
    uint64_t served_total; /* See struct request_load, also for returned_total. */
    uint64_t returned_total;
    struct list deadlines;      /* Sorted by deadline. */
    struct list *deadline_hint; /* A link of `deadlines` to search from, or NULL (deadlines.c). */
    struct pipeline_lanes lanes;
    struct attached_reads attached;
    struct list routing; /* See dispatch_queue.h. */
    bool is_dispatching;
    bool has_new_room; /* Results have made room since the parked requests were last retried. */
    size_t parked_count;
    uint64_t parked_retry_at_ms;
    size_t first_retried;     /* The place of the route whose parked requests are retried first. */
    struct list unsettled;    /* Requests whose keys are locked, or moving to another group. */
    uint64_t unsettled_at_ms; /* When `unsettled` is retried next. */
    struct list counting;
    size_t long_run_count;
    uint64_t unmarked_version; /* The last map without a restore (restore_guard.h). */
    keyspace_id cross_slot;    /* See keyspace_note_cross_slot. */
    size_t read_bytes;         /* Size of the read replies of this turn. */
    uint64_t read_ms;          /* Time spent on reads in this turn. */
    struct {
        uint64_t executed_ms; /* Total time of all long commands. */
        uint64_t began_ms;    /* When the running command began, or a few small ones before it. */
        int64_t work_before;
    } timing; /* See timing.h. */

    /* The state of the higher folders, each defined in its own; all owned. */
    struct key_stats *key_stats;
    struct hit_counts *hit_counts;
    struct forwarding *forwarding;
    struct async_reads *fetching;
    struct long_runs *long_runs;
    struct scripting *scripting; /* NULL until it is needed. */
    struct long_scripts *long_scripts;
    struct assemblies *assemblies;
    struct scan_snapshots *scan_snapshots;
    struct censuses *censuses;
    struct map_changes *map_changes;
    struct cross_shard *cross_shard;
    struct reservations *reservations;
    struct raft_engine *raft_engine;
    struct waits *waits; /* NULL until a command blocks. */
};

/* The request that a link of a state's list belongs to. */
static inline struct node_request *request_at(struct list *link)
{
    return LIST_ITEM(link, struct node_request, link);
}

#endif
