/* Schedules *long runs*: requests that take too long for one turn, and so continue on a fiber, in
 * slices between the node's other work (docs/decisions/0119).
 *
 * There are long reads (long_reads/long_read.h) and long scripts (scripts/long_scripts.h). Each
 * keeps the data of its run from changing between two slices. */
#ifndef Q_NODE_ROUTER_LONG_RUNS_LONG_RUNS_H
#define Q_NODE_ROUTER_LONG_RUNS_LONG_RUNS_H

#include "base/os/fiber.h"
#include "base/resources/ledger.h"
#include "node/router/request/node_request.h"

struct long_run;
struct replica;

/* What differs between the kinds of runs. */
struct long_run_kind {
    /* Called in each turn. Returns false if the run must be discarded. */
    bool (*is_valid)(struct long_run *run);
    /* Whether a run that has begun can take a slice. Also renews its memory claim. */
    bool (*may_continue)(struct long_run *run);
    /* Prepares a slice of `ms`. Returns false if the run must wait for memory instead. */
    bool (*begin_slice)(struct long_run *run, uint64_t ms);
    /* Runs on the fiber. */
    void (*evaluate)(struct long_run *run);
    /* Called once, as soon as `evaluate` has returned. */
    void (*end_evaluation)(struct long_run *run);
    /* Called in each turn after that. Returns true when the run can be freed. */
    bool (*finish)(struct long_run *run);
    /* Frees what the kind has added to the run. */
    void (*release)(struct long_run *run);
};

/* The first member of its kind's struct, which is on the heap and is freed with it. */
struct long_run {
    struct list link; /* In long_runs.all. */
    struct router *router;
    const struct long_run_kind *kind;
    group_id group;       /* GROUP_SEVERAL for a transaction across shards. */
    keyspace_id keyspace; /* Of a transaction across shards. */
    struct list waiter;   /* Holds its request; empty once that is cancelled or has timed out. */

    struct payload *payload; /* One reference: the encoded request. */
    /* Set by long_run_decode: */
    struct request request; /* Borrows from `payload` and `args`. */
    struct bytes *args;     /* Owned: room for REQUEST_ARGS_MAX arguments. */

    struct fiber fiber; /* Runs `evaluate`. */
    uint64_t began_ms;
    uint64_t slice_number; /* Number of its last time slice. */
    int err;
    ledger_claim_id claim;
    bool has_script; /* Runs with and without a script have separate limits on their fibers. */
    bool can_wait;   /* It takes its snapshot when it starts (long_reads/read_snapshot.h). */
    bool has_returned;
};

struct long_runs {
    struct list all; /* Oldest first. */
    uint64_t slice_count;
    uint64_t slice_at_ms;    /* When the next slice is due. */
    uint64_t slice_ended_ms; /* When the last slice ended. */
};

static inline struct long_run *long_run_at(struct list *link)
{
    return LIST_ITEM(link, struct long_run, link);
}

void long_runs_init(struct router *router);
void long_runs_deinit(struct router *router);
/* Call it after all requests have ended. */
void long_runs_stop(struct router *router);
void long_runs_turn(struct router *router);
uint64_t long_runs_deadline(const struct router *router);

/* Schedules a zeroed run. Takes the reference to `payload`, the encoded request. */
void long_run_add(struct router *router,
                  struct long_run *run,
                  const struct long_run_kind *kind,
                  struct payload *payload);
/* Like long_run_add, for a request to a local replica. The request is RUNNING afterwards. */
void long_run_add_request(struct router *router,
                          struct long_run *run,
                          const struct long_run_kind *kind,
                          const struct replica *replica,
                          struct node_request *request);
/* Decodes the run's request. Call it once, when the request is first needed. */
void long_run_decode(struct long_run *run);
/* Counts `size` bytes that a waiting run holds as part of its request, and so toward the limit on
 * requests in flight and the memory budget. */
void long_run_charge(const struct long_run *run, size_t size);
/* Ends the run, and retries a request that still waits for it. */
void long_run_free(struct long_run *run);
/* The request that waits for the run, or NULL. */
struct node_request *long_run_waiter(const struct long_run *run);
/* The run's replica, or NULL if it has been freed. */
struct replica *long_run_replica(const struct long_run *run);
/* Whether the run's replica is still there, with a state that may be used. */
bool long_run_has_sound_replica(const struct long_run *run);

#endif
