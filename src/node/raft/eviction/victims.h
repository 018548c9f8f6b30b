/* Chooses the keys that the leader of a shard evicts (docs/internals/eviction.md).
 *
 * The state machine records accesses by itself, in `machine->accesses`
 * (db/eviction/accesses.h). This module attaches that record to each replica whose shard has a
 * policy, and removes it again, so the caller of victims_choose sets nothing up. It also divides
 * the node's memory for such records among the shards, runs the scans of db/eviction/picker.h in
 * worker threads, and reports the reads of followers to their leaders.
 */
#ifndef Q_NODE_RAFT_EVICTION_VICTIMS_H
#define Q_NODE_RAFT_EVICTION_VICTIMS_H

#include "base/cursor.h"
#include "db/eviction/picker.h"
#include "node/parts.h"

struct replica;

/* After PICK_WAITS, ask again in the node's next turn, and after this time at the latest. The
 * end of a disk read causes a turn. */
#define VICTIMS_RETRY_MS 5

/* Adds victims to `pick`, for an OP_EVICT (db/machine/eviction.h). Any status but PICK_NONE can
 * come with some. The replica must lead, and must not be applying a batch. Does a bounded amount of
 * work. A storage error fails the node, and gives PICK_WAITS.
 *
 * Several entries may be in flight: later calls move on to other keys, provided that the list is
 * the shard's next entry. A victim is rarely named twice, or has changed already; OP_EVICT then
 * skips it, and frees less than `live_bytes`. Victims that are never proposed need no notice. */
enum pick_status victims_choose(struct replica *replica, struct pick *pick);
/* Returns how little the leader's next victim is worth keeping; 0 = it has none. Ranks under one
 * policy compare as ratios, also between nodes: they are the idle time for LRU, that time divided
 * by the number of accesses for LFU, the inverse of the remaining lifetime for `volatile-ttl`, and
 * 1 for a random policy. A rank is too high if the key has been used since victims_choose last saw
 * it. The first call starts the shard's scan. */
uint64_t victims_rank(struct replica *replica);

/* ---- for the node ---- */

void victims_init(struct groups *groups);
/* All replicas must have been freed. */
void victims_deinit(struct groups *groups);
/* Call when the replica's role or state has changed. */
void victims_follow(struct replica *replica);
void victims_turn(struct groups *groups);
uint64_t victims_deadline(const struct groups *groups);
/* Handles PEER_ACCESSES: group u32, then the hashes of keys that a follower has read, u32 each. */
void victims_receive(struct groups *groups, struct reader *r);
/* Bytes of all records of accesses, and of scanned keys. */
uint64_t victims_memory(const struct groups *groups);

#endif
