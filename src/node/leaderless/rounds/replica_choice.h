/* Chooses the replica to which a node forwards a leaderless request when it has no replica of the
 * shard. */
#ifndef Q_NODE_LEADERLESS_ROUNDS_REPLICA_CHOICE_H
#define Q_NODE_LEADERLESS_ROUNDS_REPLICA_CHOICE_H

#include "base/ids.h"
#include "base/limits.h"
#include "node/parts.h"

#include <stdbool.h>

struct node_request;

/* Whether the replica of `group` on `node` is known to be catching up. */
typedef bool (*replica_is_behind_fn)(const void *context, group_id group, node_id node);
void leaderless_watch_replicas(struct leaderless_shards *shards,
                               replica_is_behind_fn is_behind,
                               const void *context);

/* Chooses a replica, preferring one that answers and is not catching up. All first attempts of this
 * node choose the same replica, so that it has what their clients wrote before. Later attempts
 * rotate; this call increments request->attempts. The first attempt goes to request->only_to, if
 * set. Returns NODE_NONE if there is no replica. */
node_id leaderless_choose_replica(const struct leaderless_shards *shards,
                                  struct node_request *request);

struct replica_set {
    size_t count;
    node_id nodes[REPLICAS_MAX];
};

bool replica_set_has(const struct replica_set *set, node_id node);
/* Does nothing if the set has the node or is full. */
void replica_set_add(struct replica_set *set, node_id node);
/* Chooses among the connected replicas that are not excluded, in the order of
 * leaderless_choose_replica. Replicas that have owed a reply for `patience_ms` come last. Returns
 * NODE_NONE if there is none. */
node_id leaderless_choose_other_replica(const struct leaderless_shards *shards,
                                        group_id group,
                                        const struct replica_set *excluded,
                                        uint32_t patience_ms);

#endif
