/* Finds the shard that has a request's keys now, and makes the request wait while they are locked
 * or on their way. dispatch/redirect.c decides when to do which. */
#ifndef Q_NODE_ROUTER_REQUEST_MOVED_KEYS_H
#define Q_NODE_ROUTER_REQUEST_MOVED_KEYS_H

#include "node/router/request/node_request.h"

/* The `reservation` of a request that has met a lock but has no reservation, and so only retries
 * after a delay. */
#define RESERVATION_NONE UINT32_MAX
/* A command that waits for its reservation also retries after this long, which costs no log entry.
 * The command may be able to run before the reservation is granted: a read is not blocked by shared
 * locks or by the write pause of a backup. */
#define RESERVED_RETRY_MS UINT64_C(128)

/* Finds the group that has the keys of a request. */
struct group_finder {
    const struct router *router;
    keyspace_id keyspace;
    group_id group;
    bool has_group;
};

/* Whether the request names hash slots instead of keys. */
bool request_is_about_slots(const struct request *request);
/* Returns false if the keys are in several groups. */
bool group_finder_find(struct group_finder *finder, const struct request *request);
/* Gives a held request the Raft group that has its keys now, if one has them all. */
void request_update_group(const struct router *router, struct node_request *request);
/* Routes the request again after a delay that grows with its count of redirects, `turned_away`. */
void request_retry_later(struct router *router, struct node_request *request);

#endif
