/* 64-bit hash and checksum of bytes (XXH3). Stable across machines: it is part of stored formats.
 */
#ifndef Q_BASE_HASH_H
#define Q_BASE_HASH_H

#include "base/bytes.h"

uint64_t hash_bytes(struct bytes bytes);
/* Folds `seed` in, to chain checksums or bind them to a place. */
uint64_t hash_bytes_seeded(struct bytes bytes, uint64_t seed);
/* Returns the next part of some bytes, borrowed until the next call; an empty one at the end. */
typedef struct bytes (*hash_part_fn)(void *context);
/* As hash_bytes_seeded of all parts in a row. */
uint64_t hash_parts_seeded(hash_part_fn next, void *context, uint64_t seed);

#endif
