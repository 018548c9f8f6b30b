/* Tells whether this node would hear of the changes of a shard, for clients that watch keys. */
#ifndef Q_NODE_ROUTER_READ_WATCH_CHANGES_H
#define Q_NODE_ROUTER_READ_WATCH_CHANGES_H

#include "base/ids.h"
#include "node/parts.h"

enum shard_contact {
    SHARD_IN_CONTACT, /* The local state suffices to report that nothing has changed. */
    SHARD_UNCERTAIN,  /* No replica here follows a leader: only a linearizable read can tell. */
    SHARD_CUT_OFF     /* Leaderless: too few replicas are reachable for the default level. */
};

enum shard_contact node_shard_contact(const struct router *router, group_id group);

#endif
