/* An incrementally maintained hash of each group's rows in a storage engine.
 *
 * The digest is the sum of the hashes of all key-value pairs. A sum is independent of order, so a
 * write costs only what it changes, whereas node_state_hash reads everything. This is cheap enough
 * to compare nodes after every turn. It detects accidents, not an adversary.
 */
#ifndef Q_SIM_AUDIT_DIGEST_H
#define Q_SIM_AUDIT_DIGEST_H

#include "sim/world/limits.h"
#include "store/engine.h"

/* `of` is indexed by group, which a key's first four bytes name. Its last element covers all other
 * keys. */
struct digest {
    uint64_t of[SIM_GROUPS_MAX + 1];
    uint64_t size; /* Total bytes of all keys and values. */
};

/* Computes the digest of the engine's current contents. O(n). */
void digest_of(struct engine *engine, struct digest *out);
/* Returns the sum of the hashes of the pairs with keys in [from, to). */
uint64_t digest_of_range(struct engine *engine, struct bytes from, struct bytes to);
/* Writes the batch to the engine and, if the write succeeds, updates `digest`. Returns the engine's
 * result. */
int digest_write(struct digest *digest,
                 struct engine *engine,
                 const struct engine_operation *operations,
                 size_t count);

#endif
