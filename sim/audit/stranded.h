/* A leaderless write is stranded when its origin stays broken, and the other replicas got it only
 * by read repair or as a hint. No vector of theirs covers it, so none relays it: they may differ in
 * that key until a quorum reads it, or the origin returns or is removed. */
#ifndef Q_SIM_AUDIT_STRANDED_H
#define Q_SIM_AUDIT_STRANDED_H

#include "sim/world/world.h"

/* Whether the two nodes' copies of the shard are equal but for keys with a stranded write. Both
 * must have a copy. */
bool stranded_explains_difference(const struct world *world,
                                  const struct cluster_shard *shard,
                                  node_id first,
                                  node_id second);

#endif
