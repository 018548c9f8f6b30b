/* Computes the fingerprint of a write: a hash of its operation and keys, which detects a request id
 * that is reused for a different request.
 *
 * The node that receives a write puts the fingerprint into the log entry, and the shard remembers
 * it with the first reply (db/machine/request_ids/ids.c). It is computed before a request is split
 * over shards, so all parts have the same fingerprint, even if a reshard divides the keys
 * differently between two tries.
 *
 * Values, expiry times, conditions and levels are left out: a retry may recompute them, or come
 * through another interface. docs/formats/storage.md specifies the hash, which must never change.
 */
#ifndef Q_DB_FINGERPRINT_H
#define Q_DB_FINGERPRINT_H

#include "db/request.h"

/* Never returns 0. `args` is scratch space, as for request_decode. */
uint64_t request_fingerprint(const struct request *request, struct bytes *args);

#endif
