#include "base/hash.h"

#include "base/inline.h"

/* xxHash is inlined so that this object file has no external references (scripts/purity.sh). */
#define XXH_INLINE_ALL
#include <xxhash.h>

/* XXH3 has separate code for each range of input sizes. The code for this range, which covers most
 * keys, is small enough to inline. */
#define INLINE_SIZE_MIN 9
#define INLINE_SIZE_MAX 32

Q_NOINLINE static uint64_t hash_any(struct bytes bytes, uint64_t seed)
{
    return XXH3_64bits_withSeed(bytes.data, bytes.size, seed);
}

Q_FLATTEN uint64_t hash_bytes(struct bytes bytes)
{
    return hash_bytes_seeded(bytes, 0);
}

Q_FLATTEN uint64_t hash_bytes_seeded(struct bytes bytes, uint64_t seed)
{
    return bytes.size >= INLINE_SIZE_MIN && bytes.size <= INLINE_SIZE_MAX
               ? XXH3_64bits_withSeed(bytes.data, bytes.size, seed)
               : hash_any(bytes, seed);
}
