/* The state of a long script (long_scripts.h), shared by its kinds and SCRIPT KILL. */
#ifndef Q_NODE_ROUTER_SCRIPTS_LONG_SCRIPT_PRIVATE_H
#define Q_NODE_ROUTER_SCRIPTS_LONG_SCRIPT_PRIVATE_H

#include "node/router/long_reads/read_snapshot.h"
#include "node/router/scripts/long_scripts.h"
#include "node/router/scripts/script_kill.h"

struct long_script {
    struct long_run run;

    struct buf texts;  /* Owned: for each script its SHA-1, and its text with a size u32. */
    struct bytes name; /* The hash or the function of its first script; in the run's payload. */
    struct script_context context;
    struct evaluation_host host;
    struct evaluation evaluation; /* It owns a sandbox while the run has a fiber. */

    struct script_slice slice;
    unsigned kill_kinds;  /* KILL_SCRIPTS, KILL_FUNCTIONS or both. */
    size_t wanted_memory; /* Memory wanted beyond its slice's limit; 0 = none. */
    bool is_killed;

    /* For a write: */
    raft_index index; /* The last entry that it sees, or its own entry once that is proposed. */
    hlc_time stamp;
    struct speculation *speculation; /* Owned. */
    struct request entry;
    enum { ENTRY_NONE, ENTRY_PROPOSED, ENTRY_SAYS_KILLED, ENTRY_SAYS_OTHER } entry_state;
    /* For a read: */
    struct read_snapshot snapshot;
    /* For a transaction across shards: */
    struct workspace *workspace;
    enum run_result result;
};

static inline struct long_script *long_script_of(struct long_run *run)
{
    return LIST_ITEM(run, struct long_script, run);
}

/* The long script at a link of long_runs.all; NULL if that run has no script. */
static inline struct long_script *long_script_at(struct list *link)
{
    return long_run_at(link)->has_script ? long_script_of(long_run_at(link)) : NULL;
}

/* long_scripts.c */
/* Call it after long_run_add. The texts of the request's scripts must be ready. */
void long_script_init(struct long_script *script, keyspace_id keyspace);
void long_script_deinit(struct long_script *script);
/* The operations of struct long_run_kind that are the same for all long scripts. */
bool long_script_may_continue(struct long_run *run);
bool long_script_begin_slice(struct long_run *run, uint64_t ms);
void long_script_end_evaluation(struct long_run *run);
/* Makes the next request with the same script start as a long script, without first trying it in
 * the request path. */
void long_scripts_remember(struct router *router, const struct request *request);

/* script_kill.c */
/* Answers the SCRIPT KILL requests that wait for the script, if it was killed. */
void long_script_settle_kills(struct long_script *script, enum kill_result result);

#endif
