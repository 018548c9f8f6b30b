/* The state of a long script (long_scripts.h), shared by the scheduler, the kinds of runs and
 * SCRIPT KILL. */
#ifndef Q_NODE_ROUTER_SCRIPTS_LONG_SCRIPT_PRIVATE_H
#define Q_NODE_ROUTER_SCRIPTS_LONG_SCRIPT_PRIVATE_H

#include "node/router/scripts/long_scripts.h"
#include "node/router/scripts/script_kill.h"

/* The operations that differ between a write, a read, a read command and a transaction across
 * shards. */
struct long_script_kind {
    /* Called before the script continues. Returns false if the run must be discarded. */
    bool (*is_valid)(struct long_script *script);
    /* Runs on the fiber. */
    void (*evaluate)(struct long_script *script);
    /* Called in each turn after `evaluate` has returned. Returns true when the script can be
     * freed. */
    bool (*finish)(struct long_script *script);
    /* Frees what the kind has added. */
    void (*release)(struct long_script *script);
};

struct long_script {
    struct list link; /* In long_scripts.all. */
    struct router *router;
    const struct long_script_kind *kind;
    group_id group;     /* GROUP_SEVERAL for a transaction across shards. */
    struct list waiter; /* Holds its request; empty once that is cancelled or has timed out. */

    /* Owned copies of all that the run borrows. */
    struct payload *payload;
    struct request request;
    struct bytes *args; /* Room for REQUEST_ARGS_MAX arguments. */
    struct buf texts;   /* For each script its SHA-1, and its text with a size u32. */
    struct bytes name;  /* The hash or the function of its first script; in `payload`. */
    struct script_context context;
    struct evaluation_host host;
    struct evaluation evaluation;

    struct fiber *fiber; /* Owned, like the evaluation's sandbox; NULL unless it is under way. */
    struct script_slice slice;
    struct slice_plan plan; /* For a read command. */
    uint64_t began_ms;
    uint64_t slice_number; /* Number of its last time slice. */
    unsigned kill_kinds;   /* KILL_SCRIPTS, KILL_FUNCTIONS or both. */
    int err;
    size_t wanted_memory; /* Memory wanted beyond its slice's limit; 0 = none. */
    ledger_claim_id claim;
    bool is_command; /* The request has no script. */
    bool must_stop;
    bool has_returned;
    bool is_killed;

    /* For a write or a read: */
    raft_index index; /* The last entry that it sees, or the entry of a killed write. */
    hlc_time stamp;   /* The timestamp of a write, or of the entry that follows an attached read. */
    /* For a write: */
    struct speculation *speculation; /* Owned. */
    struct request entry;
    enum { ENTRY_NONE, ENTRY_PROPOSED, ENTRY_SAYS_KILLED, ENTRY_SAYS_OTHER } entry_state;
    /* For a read: */
    /* Owned. While a script is suspended within KEYS or SCAN, its machine has another engine. */
    struct engine *pinned;
    uint64_t now_ms;
    uint64_t due_ms;
    /* For a transaction across shards: */
    struct workspace *workspace;
    enum run_result result;
};

static inline struct long_script *long_script_at(struct list *link)
{
    return LIST_ITEM(link, struct long_script, link);
}

/* long_script_runs.c: the parts that a script which only reads shares with a read command. */
/* Takes over the request, and a snapshot of the replica's state. */
struct long_script *long_read_new(struct router *router,
                                  const struct long_script_kind *kind,
                                  struct replica *replica,
                                  struct node_request *request,
                                  keyspace_id keyspace);
/* Replaces the snapshot of a valid read, which has no values open, by one of the present state.
 * Does nothing if a reshard has begun or ended since. */
void long_read_renew(struct long_script *script);
bool long_read_is_valid(struct long_script *script);
bool long_read_finish(struct long_script *script);
void long_read_release(struct long_script *script);

/* long_script_scheduler.c */
/* Takes the reference to `payload`, the encoded request. The texts of its scripts must be ready. */
struct long_script *long_script_new(struct router *router,
                                    const struct long_script_kind *kind,
                                    struct payload *payload,
                                    keyspace_id keyspace);
/* Ends the run, and retries a request that still waits for it. */
void long_script_free(struct long_script *script);
/* Makes the next request with the same script start as a long script, without first trying it in
 * the request path. */
void long_scripts_remember(struct router *router, const struct request *request);

/* script_kill.c */
/* Answers the SCRIPT KILL requests that wait for the script, if it was killed. */
void long_script_settle_kills(struct long_script *script, enum kill_result result);

#endif
