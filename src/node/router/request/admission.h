/* Admission control. Refuses a request before it reaches a log, so that the client knows it had no
 * effect: writes under overload, on a full disk, over a quota or in a split brain, and requests
 * with too many arguments. */
#ifndef Q_NODE_ROUTER_REQUEST_ADMISSION_H
#define Q_NODE_ROUTER_REQUEST_ADMISSION_H

#include "node/router/router.h"

struct replica;

/* Checks the argument count, between keyspace_admits and request_submit. Returns false after
 * refusing the request. */
bool admission_takes_arguments(struct node_context *ctx, struct node_request *request);
/* Checks a write that this node is about to log. Returns false after refusing it. */
bool admission_takes_write(struct router *router, struct node_request *request);
/* Checks only the disk space and quota of a request's shards, by what their replicas have reported.
 * Returns false after refusing it. */
bool admission_expects_space(struct router *router, struct node_request *request);
/* Checks a write that a shard's leader is about to log against the quota of a keyspace with an
 * eviction policy. Returns false after refusing it with OOM, or making it wait. */
bool admission_fits_quota(struct router *router,
                          struct replica *replica,
                          struct node_request *request);
/* Counts the reply of a script, or of a transaction across shards, if it is such an OOM. */
void admission_note_reply(struct router *router, keyspace_id keyspace, struct bytes reply);
/* Releases the pages of ctx->args that a very large request has touched. */
void admission_trim_arguments(struct node_context *ctx);

#endif
