/* The checker `hints`: verifies hinted handoff for the causal clients' plain (non-CRDT) keys.
 *
 * Once a coordinator acknowledges a write that it forwarded, each replica of the shard must have
 * received that write, or the coordinator must hold a hint for that replica. This must hold across
 * restarts of both. The obligation ends when the shard's replicas change, or when an involved disk
 * is damaged.
 */
#ifndef Q_SIM_AUDIT_HINT_AUDIT_H
#define Q_SIM_AUDIT_HINT_AUDIT_H

#include "core/cluster/map.h"
#include "core/leaderless/vector.h"
#include "sim/world/limits.h"

#define HINT_AUDIT_WRITES_MAX 64

struct world;
struct causal_client;

struct audited_write {
    node_id coordinator;
    group_id group;
    uint64_t changed; /* The shard's `changed` map version at the time of the write. */
    uint32_t key;
    struct dot dot;
    uint32_t lacking; /* One bit per node: replicas not yet seen to have the write. */
};

struct hint_audit {
    size_t count;
    struct audited_write writes[HINT_AUDIT_WRITES_MAX];
};

/* The version of each node's cluster map at the time when one causal client sent its request. */
struct hint_audit_maps {
    uint64_t versions[SIM_NODES_MAX + 1];
};

/* Called when the client sends a request. Records the map versions, and checks all audited
 * writes. */
void hint_audit_ask(struct causal_client *causal_client);
/* Called when the client's write to a leaderless key was acknowledged with version `dot`. */
void hint_audit_written(struct causal_client *causal_client, struct dot dot);

#endif
