/* Records acknowledged leaderless writes that lost against a concurrent write.
 *
 * Last-writer-wins discards one of two concurrent writes without telling its client. Recording
 * every overwritten value would bury those among ordinary updates. So a write counts only if it is
 * not among the winner's causal dependencies, which means that the winner's client had not seen it.
 *
 * The replica that accepted the winner notices the conflict when it receives the loser. It keeps
 * the newest NODE_CONFLICTS_MAX conflicts in memory for operators.
 */
#ifndef Q_NODE_LEADERLESS_STORAGE_CONFLICTS_H
#define Q_NODE_LEADERLESS_STORAGE_CONFLICTS_H

#include "core/cluster/map.h"
#include "core/leaderless/record.h"
#include "node/parts.h"

#define NODE_CONFLICTS_MAX       256
#define NODE_CONFLICT_KEY_SIZE   256
#define NODE_CONFLICT_VALUE_SIZE 1024

struct conflicts;
struct leaderless_replica;

struct node_conflict {
    keyspace_id keyspace;
    uint64_t wall_ms; /* When the conflict was noticed. */
    node_id won_by;   /* The node that accepted the winning write. */
    uint64_t won_ms;
    node_id lost_by;
    uint64_t lost_ms;
    bool was_deletion; /* The losing write was a deletion. */
    /* Full sizes of the key and the lost value. The arrays hold as much of each as fits. */
    size_t key_size;
    size_t value_size;
    uint8_t key[NODE_CONFLICT_KEY_SIZE];
    uint8_t value[NODE_CONFLICT_VALUE_SIZE];
};

/* Records a conflict if `lost`, a write that is being applied, loses to `won`, the stored record of
 * its key. */
void conflicts_detect(const struct leaderless_replica *replica,
                      const struct leaderless_record *won,
                      const struct leaderless_record *lost);

/* The total counts all conflicts since startup. The other two functions access the conflicts that
 * are kept, oldest first; the result is valid until the next event loop turn. */
uint64_t node_conflict_total(const struct leaderless_shards *shards);
size_t node_conflict_count(const struct leaderless_shards *shards);
const struct node_conflict *node_conflict_at(const struct leaderless_shards *shards, size_t place);

#endif
