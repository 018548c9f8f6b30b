/* Computes hash slots exactly as Redis Cluster does, so that cluster-aware clients route keys
 * correctly.
 *
 * slot = CRC16(key) mod 16384, where CRC16 is the XMODEM variant (polynomial 0x1021, initial value
 * 0, no reflection). When a key holds a `{` with a `}` behind it and at least one byte between the
 * first `{` and the first `}` after it, only those bytes are hashed, so that users can put keys
 * together. (Redis Cluster specification, "Hash tags".) Pure.
 */
#ifndef Q_CORE_CLUSTER_SLOT_H
#define Q_CORE_CLUSTER_SLOT_H

#include "base/bytes.h"

#define SLOT_COUNT 16384

uint16_t slot_crc16(struct bytes bytes);
/* Returns the part of `key` that is hashed: the inside of its first {...}, or else the whole key.
 * The result points into `key`. */
struct bytes slot_hashed_part(struct bytes key);
/* 0..SLOT_COUNT - 1. Cannot fail. */
uint16_t slot_of_key(struct bytes key);

#endif
