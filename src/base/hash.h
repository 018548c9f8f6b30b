/* Returns a 64-bit hash (XXH3), used for hash tables and checksums. The value is part of stored
 * formats, so it is the same on every machine. */
#ifndef Q_BASE_HASH_H
#define Q_BASE_HASH_H

#include "base/bytes.h"

uint64_t hash_bytes(struct bytes bytes);
/* Like hash_bytes, with a seed: for chaining checksums, or for tying a checksum to a position. */
uint64_t hash_bytes_seeded(struct bytes bytes, uint64_t seed);
/* Returns the next part of the input, valid until the next call. An empty part ends the input. */
typedef struct bytes (*hash_part_fn)(void *context);
/* Returns hash_bytes_seeded of the concatenation of all parts. */
uint64_t hash_parts_seeded(hash_part_fn next, void *context, uint64_t seed);

#endif
