/* Encodes what the servers of the dialect `ring` hold for one key, as records stored in the
 * keyspace.
 *
 *   before i64 | time i64 | is held u8 | value
 *
 * The common record is what clients have put, and all replicas of the key hold it. serverPut and
 * serverDelete affect only one server, so they write a separate per-server record. For that server
 * it overrides the common record whose time equals `before` (0 = there was none). When a client
 * puts the key again, the times no longer match and the per-server record is ignored, as if
 * overwritten. So no writer has to modify a record that another may be modifying. Bytes that are
 * not a valid record, which only another interface can have written, count as no value.
 */
#ifndef Q_COMPAT_RING_FRONT_RING_RECORD_H
#define Q_COMPAT_RING_FRONT_RING_RECORD_H

#include "base/cursor.h"
#include "base/os/buf.h"

struct ring_holding {
    int64_t before;
    int64_t time;
    bool is_held;
    struct bytes value; /* Borrowed from the record. */
};

void ring_record_append(struct buf *record, const struct ring_holding *holding);
/* Decodes a record. An invalid or empty one gives a zeroed result. */
struct ring_holding ring_record_read(struct bytes record);
/* Returns what a server holds, given the common record and its per-server record, which may be
 * empty. */
struct ring_holding ring_record_held(struct bytes common, struct bytes own);
/* Returns whether `a` wins over `b`: it has the later time, or at equal times the larger value. */
bool ring_holding_is_newer(const struct ring_holding *a, const struct ring_holding *b);

#endif
