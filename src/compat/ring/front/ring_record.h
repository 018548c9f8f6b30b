/* What the servers of a ring hold of one key, as values that the keyspace has for it.
 *
 *   before i64 | time i64 | is held u8 | value
 *
 * The common record is what clients have put: all replicas of the key hold it. The methods that are
 * about one server alone write a record of that server's own, which stands there in place of the
 * common one that it names by its time (`before`; 0 = there was none). When clients put the key
 * again it stands for nothing, as if it had been overwritten there. So nobody ever changes a record
 * that somebody else may be changing. Bytes that are no record, which only another interface can
 * have written, hold nothing.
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
/* Of no record: not held, and all 0. */
struct ring_holding ring_record_read(struct bytes record);
/* What a replica holds, whose own record may be empty. */
struct ring_holding ring_record_held(struct bytes common, struct bytes own);
/* Clients get the newer one, and of equally old ones that with the larger value. */
bool ring_holding_is_newer(const struct ring_holding *a, const struct ring_holding *b);

#endif
