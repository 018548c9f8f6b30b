/* Finds the shard that has a request's keys now, and makes the request wait while they are locked
 * or on their way. dispatch/redirect.c decides when to do which. */
#ifndef Q_NODE_ROUTER_REQUEST_MOVED_KEYS_H
#define Q_NODE_ROUTER_REQUEST_MOVED_KEYS_H

#include "node/router/router.h"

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
