/* Holds back or refuses the writes to a keyspace that has an eviction policy and is over its quota.
 * */
#ifndef Q_NODE_ROUTER_WRITE_QUOTA_H
#define Q_NODE_ROUTER_WRITE_QUOTA_H

#include "node/router/request/node_request.h"

struct replica;

/* Checks a write that a shard's leader is about to log against the quota of a keyspace with an
 * eviction policy. Returns false after refusing it with OOM, or making it wait. */
bool quota_admits_write(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Counts the reply of a script, or of a transaction across shards, if it is such an OOM. */
void quota_note_error(struct router *router, keyspace_id keyspace, enum error_code error);

#endif
