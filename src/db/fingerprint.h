/* What a request id stands for: the operation of its request, and the keys.
 *
 * The node that takes a write puts the fingerprint into the entry, and the shard remembers it with
 * the first reply (db/machine/request_ids/ids.c). It is made before a request is split over shards,
 * so all parts have the same one, however a reshard divides the keys between two tries.
 *
 * Values, expiry times, conditions and levels are left out: a retry may compute them anew, or come
 * through another interface. docs/formats/storage.md specifies the hash, which must never change.
 */
#ifndef Q_DB_FINGERPRINT_H
#define Q_DB_FINGERPRINT_H

#include "db/request.h"

/* Never 0. `args` is scratch, as for request_decode. */
uint64_t request_fingerprint(const struct request *request, struct bytes *args);

#endif
