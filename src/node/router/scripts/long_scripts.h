/* Continues scripts as long runs (long_runs/long_runs.h), and implements SCRIPT KILL
 * (docs/decisions/0119).
 *
 * A script first runs directly in the request path. If it takes too long there, it is undone and
 * starts again on a fiber, with a sandbox of its own and data that cannot change under it:
 *
 *   a write        the leader appends nothing to the shard's log until it proposes the effects
 *   a read         a snapshot of the storage engine
 *   across shards  the transaction's workspace, whose locks the coordinator renews
 *
 * A long command across shards continues in its workspace too.
 */
#ifndef Q_NODE_ROUTER_SCRIPTS_LONG_SCRIPTS_H
#define Q_NODE_ROUTER_SCRIPTS_LONG_SCRIPTS_H

#include "node/router/scripts/script_host.h"

struct long_scripts {
    struct list kills; /* SCRIPT KILL requests that wait for a script to end. */
    /* The script that may use all of script-memory-max, or NULL. */
    const struct long_script *large;
    uint64_t last_name; /* Hash of the name of the last long script; 0 = none. */
};

/* A request whose direct run was interrupted because it took too long. */
struct preempted_script {
    struct replica *replica;
    struct node_request *request;
    const struct evaluation *evaluation;
};

void long_scripts_init(struct router *router);
void long_scripts_deinit(struct router *router);

/* Returns the time and memory limits of the request's direct run. */
struct script_slice long_scripts_direct_slice(const struct router *router,
                                              const struct request *request,
                                              ledger_claim_id claim);
/* Continues a write as a long script, taking over the request and the speculation (the shard's
 * state at the end of its log). Returns false if the request must be tried again later. */
bool long_scripts_take_write(struct router *router,
                             const struct preempted_script *overrun,
                             struct speculation *speculation,
                             hlc_time stamp);
void long_scripts_take_read(struct router *router, const struct preempted_script *overrun);
/* Starts workspace_run as a long script, and sets workspace->long_script. */
void long_scripts_take_workspace(struct router *router,
                                 keyspace_id keyspace,
                                 struct workspace *workspace);
/* As scripting_run_in, for a workspace without a script. */
bool long_scripts_run_commands_in(struct router *router,
                                  keyspace_id keyspace,
                                  struct workspace *workspace,
                                  struct workspace_scratch *scratch,
                                  enum run_result *out_result);
/* Collects the result of the workspace's run. Returns false while the run continues. */
bool long_scripts_collect(struct workspace *workspace, enum run_result *out_result);
/* Discards the run of a workspace, if it has one. */
void long_scripts_abandon(struct workspace *workspace);

/* Call it when a replica with `is_log_held` has applied an entry. */
void long_scripts_note_applied(struct replica *replica, raft_index index, size_t reply_start);
/* Serves OP_KILL_SCRIPTS for the scripts of this node. */
void long_scripts_kill(struct router *router, struct node_request *request);

#endif
