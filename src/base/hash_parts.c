/* Hashes input that comes in parts (base/hash.h). This is separate from hash.c because gcc cannot
 * compile xxHash's streaming code at -Og with forced inlining. */
#include "base/hash.h"

#define XXH_INLINE_ALL
#define XXH_NO_INLINE_HINTS 1
#include <xxhash.h>

uint64_t hash_parts_seeded(hash_part_fn next, void *context, uint64_t seed)
{
    XXH3_state_t state;
    memset(&state, 0, sizeof state);
    (void)XXH3_64bits_reset_withSeed(&state, seed); /* Fails only for a NULL state. */
    for (struct bytes part = next(context); part.size > 0; part = next(context)) {
        (void)XXH3_64bits_update(&state, part.data, part.size);
    }
    return XXH3_64bits_digest(&state);
}
