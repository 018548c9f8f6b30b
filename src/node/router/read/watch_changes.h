/* Whether this node would hear of the changes of a shard, for those who watch keys. */
#ifndef Q_NODE_ROUTER_READ_WATCH_CHANGES_H
#define Q_NODE_ROUTER_READ_WATCH_CHANGES_H

#include "base/ids.h"
#include "node/parts.h"

enum shard_contact {
    SHARD_IN_CONTACT, /* "Nothing has changed" may be said from what is here. */
    SHARD_UNCERTAIN,  /* No replica here follows a leader: only a linearizable read can tell. */
    SHARD_CUT_OFF     /* A leaderless shard whose default level needs more replicas than answer. */
};

enum shard_contact node_shard_contact(const struct router *router, group_id group);

#endif
