/* Removes departed origins from V, which has room for VECTOR_MAX entries.
 *
 * An entry is freed when the floor of V has reached it. A shard at rest raises the floor once the
 * departed origins' writes are stable. The stable time can stand still for any number of moves, so
 * a move that would leave too many departed origins raises the floor itself (moving.c).
 */
#ifndef Q_NODE_LEADERLESS_MOVES_PARTING_H
#define Q_NODE_LEADERLESS_MOVES_PARTING_H

#include "core/leaderless/message.h"
#include "core/raft/log.h"

struct cluster_shard;
struct copy;

/* Of a copy: which peers agree with it on what those have written. */
struct parting {
    uint64_t about; /* cluster_shard.changed */
    size_t count;
    node_id nodes[REPLICAS_MAX];
    raft_index end; /* The last entry that was logged to raise the floor. */
};

void parting_reported(struct copy *copy, node_id from, const struct leaderless_message *report);
void parting_turn(struct copy *copy);
/* False when a replica with that vector must free entries before the shard's abandoned replicas
 * depart. What it keeps then leaves an entry for every holder of any later map. */
bool parting_has_room(const struct cluster_shard *shard, const struct vector *applied);
/* Raises the floor to the newest departed origin, unless that is above `limit`. The copy must have
 * every write up to `limit`, and no origin may make another. */
void parting_raise_floor(struct copy *copy, hlc_time limit);
/* During log replay, before the origins of `coming` are added: frees entries if they would not fit.
 * The log records when the floor rose, but not when entries were freed. */
void parting_recover(struct copy *copy, const struct vector *coming);
/* Some entry of V is of an origin that has left. */
bool parting_is_due(const struct copy *copy);
/* Some replica may still lack a departed origin's writes, so no tombstone may be purged. */
bool parting_is_unsettled(const struct copy *copy);

#endif
