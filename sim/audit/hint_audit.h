/* The checker `hints`: the promise of hinted handoff, for the rovers' plain keys.
 *
 * From the moment when a coordinator acknowledges a write that it forwarded, each replica of the
 * shard has had that write, or the coordinator holds a hint for it. This must hold across restarts
 * of both. It ends when the shard's replicas change, or a disk that is involved is damaged.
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
    uint64_t changed; /* Of the shard. */
    uint32_t key;
    struct dot dot;
    uint32_t lacking; /* Bits by node: replicas that were not yet seen to have it. */
};

struct hint_audit {
    size_t count;
    struct audited_write writes[HINT_AUDIT_WRITES_MAX];
};

/* Of one rover: the version of each node's map when it sent its request. */
struct hint_audit_maps {
    uint64_t versions[SIM_NODES_MAX + 1];
};

/* The rover sends a request. Checks all audited writes. */
void hint_audit_ask(struct causal_client *causal_client);
/* Its write to a leaderless key was acknowledged with that version. */
void hint_audit_written(struct causal_client *causal_client, struct dot dot);

#endif
