/* Keeps each keyspace that has an eviction policy within its quota (docs/internals/eviction.md).
 *
 * Every node knows the live bytes of every shard of such a keyspace (usage.h), from its replicas
 * and from the leaders' reports (usage_reports.h). While their sum exceeds the quota, the nodes
 * with the coldest keys propose entries that evict them (evictor.h). Leaders delay the writes that
 * would take the sum too far above the quota (write_gate.h).
 *
 * None of this is replicated: a new leader needs only the next reports.
 */
#ifndef Q_NODE_RAFT_EVICTION_EVICTION_H
#define Q_NODE_RAFT_EVICTION_EVICTION_H

#include "base/bytes.h"
#include "node/parts.h"

#include <stdint.h>

struct raft_entry;
struct replica;

void eviction_init(struct groups *groups);
void eviction_deinit(struct groups *groups);

/* Call it after the replica's effects have been carried out. It may propose the shard's policy. */
void eviction_follow_replica(struct replica *replica);
/* Call it before the replica is removed. */
void eviction_leave(const struct replica *replica);
/* Call it for each entry that a shard with a policy has applied. `bytes_before` is
 * machine_live_bytes before the entry. */
void eviction_count_entry(const struct replica *replica,
                          const struct raft_entry *entry,
                          struct bytes reply,
                          uint64_t bytes_before);

void eviction_turn(struct groups *groups);
uint64_t eviction_deadline(const struct groups *groups);

#endif
