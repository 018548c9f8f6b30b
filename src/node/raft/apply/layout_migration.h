/* Migrates a shard to the current storage layout (db/machine/layout.h). The leader switches the
 * layout on, and proposes the OP_MAINTAIN entries that do background work. */
#ifndef Q_NODE_RAFT_APPLY_LAYOUT_MIGRATION_H
#define Q_NODE_RAFT_APPLY_LAYOUT_MIGRATION_H

#include "core/raft/log.h"
#include "node/groups/replica_parts.h"

struct payload;
struct replica;
struct request;

/* Returns the log entry for an encoded write: `encoded` itself, or a copy with flags that switch on
 * the layout or the timestamps of published messages. The caller owns a reference. */
struct payload *layout_migration_entry(struct replica *replica,
                                       const struct request *write,
                                       struct payload *encoded);

/* Whether the replica still has keys of the old layout to count or convert. */
bool layout_migration_is_converting(const struct replica *replica);
void layout_migration_turn(struct replica *replica);
/* When layout_migration_turn will have something to do; UINT64_MAX = not before more is applied. */
uint64_t layout_migration_deadline(struct replica *replica);

#endif
