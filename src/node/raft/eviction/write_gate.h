/* Decides whether a leader may log a write that adds data to a keyspace with an eviction policy.
 *
 * Writes wait while they would take the live bytes above the keyspace's *ceiling*, which is 5 %
 * above the quota. Each node that leads shards may fill an equal part of the room below it at a
 * time. A larger write goes alone. A waiting write stays with the router, on the client's
 * node; groups_events.room_made tells it when to try again.
 */
#ifndef Q_NODE_RAFT_EVICTION_WRITE_GATE_H
#define Q_NODE_RAFT_EVICTION_WRITE_GATE_H

#include "base/ids.h"
#include "core/cluster/map_limits.h"
#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>

struct keyspace_usage;
struct replica;
struct shard_usage;

struct gated_write {
    size_t size;
    uint64_t waited_ms;   /* For how long it has held up its client. */
    bool waits_at_origin; /* If it must wait, it is sent back to the node that forwarded it. */
};

/* Whether the keyspace is over its quota, and none of its keys may be evicted. */
bool write_gate_is_out_of_memory(const struct groups *groups, keyspace_id id);
/* Returns false if the write must wait. Otherwise the caller proposes it in this turn, or drops
 * it. */
bool write_gate_admits(struct replica *replica, const struct gated_write *write);
/* Counts a write that got OOM, and logs the cause at most once a minute. */
void write_gate_count_refusal(struct groups *groups, keyspace_id id);

/* Whether writes to the shard's keyspace have had to wait in the last second. */
bool write_gate_is_delaying(const struct groups *groups, group_id group);
/* The bytes of writes that this node may have in flight to the shard; 0 = no limit.
 * More would only be sent back. */
uint64_t write_gate_window(const struct groups *groups, group_id group);
/* Records that a write which this node has forwarded to the shard has been answered. */
void write_gate_note_moved(struct groups *groups, group_id group);
/* Whether the shard's waiting writes have been resumed in the last second. */
bool write_gate_is_moving(const struct groups *groups, group_id group);

/* For this folder. */
/* Resumes the writes that wait on this node, if there is room. Returns true if writes that wait on
 * other nodes are to be resumed too. */
bool write_gate_resume(struct groups *groups, struct keyspace_usage *keyspace);
void write_gate_resume_shard(struct groups *groups, struct shard_usage *shard);

#endif
