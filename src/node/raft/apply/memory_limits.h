/* Keeps the memory limit in each shard's state at the lowest limit of the shard's replicas.
 *
 * Nodes tell each other their limits for one command (db/machine/memory/meter.h). Before a write, a
 * leader logs the shard's limit if it has changed. It raises the limit only when it has heard from
 * every replica, so that no entry needs more memory than a replica that is down has. If no node has
 * a memory budget, nothing is sent or logged.
 */
#ifndef Q_NODE_RAFT_APPLY_MEMORY_LIMITS_H
#define Q_NODE_RAFT_APPLY_MEMORY_LIMITS_H

#include "base/cursor.h"
#include "core/raft/log.h"
#include "db/machine/memory/meter.h"
#include "node/groups/replica_parts.h"
#include "node/parts.h"

struct machine;
struct node_context;
struct replica;
struct request;

void memory_limits_tick(struct groups *groups);
uint64_t memory_limits_deadline(const struct groups *groups);
void memory_limits_receive(struct groups *groups,
                           node_id from,
                           uint64_t incarnation,
                           struct reader *r);

/* The limit of a node, and the lowest one of a shard's replicas. 0 = none is known. */
uint64_t memory_limit_of_node(const struct groups *groups, node_id id);
uint64_t memory_limit_of_shard(const struct groups *groups, group_id group);

enum memory_verdict {
    MEMORY_FITS,
    MEMORY_REFUSED,
    MEMORY_LIMIT_NOT_LOGGED /* A new limit must precede the write, but the log takes no entry now.
                             */
};

/* Checks a write of `size` bytes that a leader is about to propose. With MEMORY_REFUSED,
 * *out_limit is the shard's limit. */
enum memory_verdict memory_limits_admit(struct replica *replica,
                                        const struct request *write,
                                        size_t size,
                                        uint64_t *out_limit);

/* Stops the node after machine_apply has returned Q_ENOMEM, and names the budget that it needs. */
void memory_limits_fail(struct node_context *ctx, const struct machine *machine);

/* The bytes of the changes and messages that are kept for watchers and subscribers. */
uint64_t memory_of_histories(const struct groups *groups);
/* The bytes of an incoming snapshot that wait for the disk. */
uint64_t memory_of_snapshots(const struct groups *groups);

#endif
