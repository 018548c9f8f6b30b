/* Runs Lua scripts in the request path (docs/internals/scripts.md).
 *
 * A leader runs a script when it would propose it, on a *speculation*: the state that its shard
 * will have once the whole log is applied. It then proposes the script's effects instead of the
 * script. So scripts and other writes keep their order, and none waits for a commit.
 */
#ifndef Q_NODE_ROUTER_SCRIPTS_SCRIPTING_H
#define Q_NODE_ROUTER_SCRIPTS_SCRIPTING_H

#include "db/cross_shard/workspace.h"
#include "node/router/request/requests.h"

struct scripting;

/* NULL is fine. */
void scripting_free(struct scripting *scripting);
/* The memory of the Lua states that are kept between runs. NULL is fine. */
size_t scripting_lua_size(const struct scripting *scripting);
/* Call these first and last in a turn. */
void scripting_begin_turn(struct router *router);
void scripting_end_turn(struct router *router);

/* Takes a request for the script registry or the function libraries. Returns false for any other
 * request. */
bool scripting_submit(struct router *router, struct node_request *request);
/* Evaluates a write with a script, and returns the entry to be proposed at once with *stamp, which
 * may be raised. The caller owns the entry. Returns NULL if the request was refused, will be tried
 * again, or continues as a long script. If the write has no effect and may skip the log, returns
 * its reply instead of an entry, and sets *out_is_reply. */
struct payload *scripting_evaluate(struct router *router,
                                   struct replica *replica,
                                   struct node_request *request,
                                   hlc_time *stamp,
                                   bool *out_is_reply);
/* Serves OP_SCRIPT_RO from the applied state, or has it tried again. */
void scripting_read(struct router *router,
                    struct replica *replica,
                    struct node_request *request,
                    const struct request *decoded);
/* Calls workspace_run for a transaction across shards that has scripts. Returns false if it must be
 * called again later. */
bool scripting_run_in(struct router *router,
                      keyspace_id keyspace,
                      struct workspace *workspace,
                      struct workspace_scratch *scratch,
                      enum run_result *out_result);

#endif
