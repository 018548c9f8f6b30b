/* The state that all parts of a node share: options, clock, storage, identity and the cached
 * cluster map.
 *
 * The context has no pointer to any part.
 */
#ifndef Q_NODE_CONTEXT_CONTEXT_H
#define Q_NODE_CONTEXT_CONTEXT_H

#include "base/err.h"
#include "base/prng.h"
#include "db/machine/machine.h"
#include "node/context/apply_timer.h"
#include "node/context/facts.h"
#include "node/context/identity.h"
#include "node/context/options.h"
#include "node/context/view.h"
#include "node/env.h"
#include "store/wal/wal.h"

/* Why a stopped node refuses requests. */
#define NODE_STOPPED_TEXT                                                                          \
    "this node is stopped by quorate recover zone, until that command finishes or is run with "    \
    "--cancel"
#define NODE_LEAVING_TEXT "this node was removed, and stops when it has handed over its writes"

/* For metrics, since the start of the process. */
struct node_counters {
    uint64_t forwarded_total;
    uint64_t elections_total;
    uint64_t lease_reads_total;
    uint64_t read_index_reads_total;
    uint64_t unlogged_writes_total;
    uint64_t checksums_proposed;
    uint64_t fences_total;
    uint64_t key_count_mismatches;
    uint64_t divergences; /* Diverged replicas that this node found as leader. */
    uint64_t log_memory_stalls;
    uint64_t splits; /* Checksum mismatches without a majority. */
};

struct node_context {
    struct node_options options;
    const struct env *env; /* Borrowed. */
    struct files *files;   /* Borrowed. */
    struct engine *engine; /* Borrowed. */
    struct wal *wal;       /* Owned. */
    struct pacer *pacer;   /* Borrowed, like the next two: see node/background. */
    struct bulk_scans *scans;
    struct preload *preload;
    struct memory_ledger *ledger; /* Borrowed: that of `env`, or `no_ledger`. */
    struct prng prng;
    struct identity identity;
    uint64_t incarnation_before; /* The incarnation of the previous start. */
    struct cluster_list list;    /* The sorted bootstrap list; node id = index + 1. */
    node_id self;
    struct view view;      /* The cached map; until `has_real_map`, the expected first map. */
    bool booted;           /* The map is stored and the replicas run. */
    bool has_real_map;     /* `view` is not a guess, and the file VERSION allows its formats. */
    bool has_old_map;      /* That map is below CLUSTER_VERSION_MIN (old_data/old_map.h). */
    bool has_joined;       /* This process has joined an existing cluster. */
    bool has_split_brain;  /* Its cluster refuses writes (node/control/membership/split_brain.h). */
    bool has_seen_removal; /* This process has had a map in which its node is being removed. */
    bool log_awaits_flush; /* Applying pauses until a flush lets in-memory logs be truncated. */
    bool is_stopped_for_failover; /* It takes no part (control/disaster/failover.h). */
    bool is_leaving; /* It was removed, and only hands over its writes (control/map/removal.h). */
    bool restarts_for_failover; /* `failure` only asks the owner to start the node again. */
    int failure;                /* Q_OK, or why the node must stop. */
    char failure_text[1024];
    uint64_t now_ms;
    uint64_t started_at_ms;
    uint64_t log_memory;     /* Bytes of Raft and leaderless logs in memory (log_memory.h). */
    uint64_t log_due_ms;     /* When the last large write of the log should be complete. */
    uint64_t busy_until_ms;  /* End of the announced stall (node/raft/stall_keepalive.h). */
    uint64_t claims_from_ms; /* Since when requests have waited for memory; 0 = none waits. */
    struct apply_timer apply_timer;
    struct node_counters counters;
    uint64_t maxmemory; /* From node_set_maxmemory. */

    /* Scratch memory, valid within one call. */
    struct bytes *args;           /* Owned: scratch of REQUEST_ARGS_MAX, for decoding requests. */
    struct machine_shared shared; /* Shared by all state machines: `args`, and reshard tables. */
    struct machine_scratch machine_scratch;
    struct buf scratch;

    struct memory_ledger no_ledger; /* Zeroed. */
};

/* Returns why the node takes no part in its cluster for now, or NULL if it does. */
static inline const char *node_stop_reason(const struct node_context *ctx)
{
    return ctx->is_leaving                ? NODE_LEAVING_TEXT
           : ctx->is_stopped_for_failover ? NODE_STOPPED_TEXT
                                          : NULL;
}

struct node_context *node_context_new(const struct node_options *options, const struct env *env);
void node_context_free(struct node_context *ctx);

void node_fail(struct node_context *ctx, int err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Like node_fail, for the failed storage operation `what`. Adds the engine's error text. */
void node_fail_storage(struct node_context *ctx, int err, const char *what);
/* Checks the result of an engine read. Corruption stops the node, so that intact replicas serve the
 * data. Other errors may be transient, and are ignored. */
void node_check_read(struct node_context *ctx, int err);
/* Like node_check_read, for a read through `reader`, a reader of the engine. */
void node_check_read_of(struct node_context *ctx, const struct engine *reader, int err);

#endif
