/* A hash of everything of a group in an engine that is kept up to date with each write.
 *
 * The sum over all pairs of a hash of the pair: independent of the order, so a write costs what it
 * changes, where node_state_hash walks over everything. Good enough to compare nodes after every
 * turn; against accidents, not against an adversary.
 */
#ifndef Q_SIM_AUDIT_DIGEST_H
#define Q_SIM_AUDIT_DIGEST_H

#include "sim/world/limits.h"
#include "store/engine.h"

/* By group, which the first four bytes of a key name; the last one is of all other keys. */
struct digest {
    uint64_t of[SIM_GROUPS_MAX + 1];
    uint64_t size; /* Of all keys and values. */
};

/* Of what the engine holds now. O(n). */
void digest_of(struct engine *engine, struct digest *out);
/* What the keys [from, to) contribute. */
uint64_t digest_of_range(struct engine *engine, struct bytes from, struct bytes to);
/* Writes the batch to the engine and brings `digest` up to date, unless the write fails. Returns
 * what the engine does. */
int digest_write(struct digest *digest,
                 struct engine *engine,
                 const struct engine_operation *operations,
                 size_t count);

#endif
