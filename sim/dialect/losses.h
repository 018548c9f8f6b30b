/* Decides which leaderless writes a read may miss during a round. kept_data.h decides which may
 * still be missing at its end.
 *
 * A replica is *forfeited* when its disk is wiped, or when a client removes it while it cannot
 * answer. A key may be missing entirely only if its last replica is forfeited. The round's writes
 * to a key may be missing if one of its replicas was wiped, or was removed during a fault. Under
 * the replica manager, they may be lost only if all disks that had one of them were wiped.
 */
#ifndef Q_SIM_DIALECT_LOSSES_H
#define Q_SIM_DIALECT_LOSSES_H

#include "base/ids.h"
#include "sim/check/models/write_order.h"
#include "sim/world/limits.h"

#define LOSSES_HOST_SETS 256

struct buf;
struct node;
struct node_context;
struct testbed;

/* The placement of the keys according to one host's newest map. Sets of nodes have a bit for each
 * node id. */
struct losses_view {
    uint64_t cluster_id;
    uint64_t version;
    uint64_t self;
    uint64_t leaving;
    uint64_t replicas[ROUND_KEYS];
    uint64_t targets[ROUND_KEYS];
};

/* Zeroed at the start of each round. */
struct losses {
    struct losses_view views[SIM_NODES_MAX + 1]; /* By host. */
    uint64_t forfeited;                          /* The set of forfeited nodes. */
    uint64_t wiped;                              /* Those of them whose disks were wiped. */
    uint32_t lost_hosts;                         /* Hosts whose data was wiped or dropped. */
    uint32_t servers[ROUND_KEYS];                /* The holders that were no guests. */
    uint32_t holders[ROUND_KEYS];                /* Hosts that any map gave the key to. */
    /* By key and set of hosts: whether just these had a write that a client has learnt of. */
    bool copies[ROUND_KEYS][LOSSES_HOST_SETS];
};

/* Returns the key's shard, or NULL unless the key is in an existing leaderless keyspace. `stored`
 * receives the key's stored name. */
const struct cluster_shard *losses_find_shard(const struct testbed *bed,
                                              const struct node_context *ctx,
                                              uint32_t key,
                                              struct buf *stored);
/* Gets the key's value in the node's own replica, where a deletion is ORDER_ABSENT. Returns false
 * if the node has no version of the key. */
bool losses_read_stored(const struct testbed *bed,
                        const struct node *node,
                        uint32_t key,
                        uint32_t *out_value);
/* Records which hosts have this value, which a client has just written or read. */
void losses_note_copies(struct testbed *bed, uint32_t key, uint32_t value);
/* Call it after each turn of a host that has a map. */
void losses_note_map(struct testbed *bed, node_id place);
void losses_forfeit(struct testbed *bed, node_id place);
/* Records that the host's data was wiped, or dropped by its shards. */
void losses_note_lost_disk(struct testbed *bed, node_id place);
/* Completes bed->order.losses at the end of the round. */
void losses_conclude(struct testbed *bed);

#endif
