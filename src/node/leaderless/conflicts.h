/* Writes that lost against another one of which their client could not know.
 *
 * In a leaderless keyspace the last writer wins. Where two wrote the same key at about the same
 * time, or on two sides of a partition, one of the writes was acknowledged and is nowhere to be
 * found. The replica that took the other one notices when it is sent the loser, and keeps it here
 * for people to look at: the newest NODE_CONFLICTS_MAX of them, until the process ends.
 *
 * Somebody who has seen a value and overwrites it is in no conflict with it, at whatever node he
 * does that, as long as he has his token with him; every connection has.
 */
#ifndef Q_NODE_LEADERLESS_CONFLICTS_H
#define Q_NODE_LEADERLESS_CONFLICTS_H

#include "core/cluster/map.h"
#include "core/leaderless/record.h"
#include "node/parts.h"

#define NODE_CONFLICTS_MAX       256
#define NODE_CONFLICT_KEY_SIZE   256
#define NODE_CONFLICT_VALUE_SIZE 1024

struct conflicts;
struct copy;

struct node_conflict {
    keyspace_id keyspace;
    uint64_t wall_ms; /* When it was noticed. */
    node_id won_by;   /* What there was instead; it may have been replaced since. */
    uint64_t won_ms;
    node_id lost_by;
    uint64_t lost_ms;
    bool was_deletion; /* The one that lost. */
    /* Of the key and the lost value, their sizes, and as much as is kept. */
    size_t key_size;
    size_t value_size;
    uint8_t key[NODE_CONFLICT_KEY_SIZE];
    uint8_t value[NODE_CONFLICT_VALUE_SIZE];
};

/* Records a conflict if `lost`, a write that is being applied, loses to `won`, the stored record of
 * its key. */
void conflicts_look(const struct copy *copy,
                    const struct leaderless_record *won,
                    const struct leaderless_record *lost);
void conflicts_free(struct conflicts *conflicts);

/* Since the start; those kept, oldest first. Borrowed until the next turn. */
uint64_t node_conflict_total(const struct copies *copies);
size_t node_conflict_count(const struct copies *copies);
const struct node_conflict *node_conflict_at(const struct copies *copies, size_t place);

#endif
