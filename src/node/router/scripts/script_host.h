/* The functions that short and long scripts share: they set up a script's host, and handle its
 * result. */
#ifndef Q_NODE_ROUTER_SCRIPTS_SCRIPT_HOST_H
#define Q_NODE_ROUTER_SCRIPTS_SCRIPT_HOST_H

#include "db/cross_shard/workspace.h"
#include "node/router/request/requests.h"

struct speculation;

/* The context of an evaluation's host. */
struct script_context {
    struct router *router;
    const struct replica *replica; /* NULL in a transaction across shards. */
    const struct speculation *speculation;
    keyspace_id keyspace;    /* With a replica, script_host_of sets it. */
    const struct buf *texts; /* A long script's copies; NULL = the node's cache is used. */
    uint64_t line_count;     /* Calls of redis.log. */
    uint64_t lines_to_skip;  /* Lines that an interrupted run has logged already. */
};

struct script_limits script_limits_of(const struct node_context *ctx);
/* A long script takes the node's Lua sandbox, and other scripts get a new one meanwhile. When the
 * long script returns its sandbox, the node keeps the one with more compiled code. The script may
 * have been long only because it had to be compiled, and is then fast the next time. */
struct sandbox *script_take_sandbox(struct router *router);
void script_return_sandbox(struct router *router, struct sandbox *sandbox);
/* The result borrows from the context and from the cluster map. */
struct evaluation_host script_host_of(struct script_context *asking, const struct request *request);
/* Implements evaluation_host.find_text for a struct script_context. */
bool script_find_text(void *context, const struct script_sha *sha, struct bytes *out_text);
/* Implements evaluation_host.log; `context` may be NULL. */
void script_log_line(void *context, int level, struct bytes text);
/* If a finished evaluation has used keys of several hash slots, records that for its keyspace. */
void script_note_keys(struct router *router, const struct evaluation *evaluation);
/* Encodes the entry that evaluate_write has made with the result `err`. The caller owns the result.
 * Returns NULL after answering the request. `request` is NULL if it no longer waits. */
struct payload *script_conclude_write(struct router *router,
                                      struct node_request *request,
                                      const struct evaluation *evaluation,
                                      const struct request *entry,
                                      int err);

#endif
