/* Encodes one copy (attempt) of a retried write as a request to a replica.
 * All copies of a write carry the same timestamp, the "stamp", so the write takes effect at most
 * once.
 *
 * A copy is a SET without expiry or a DEL of one key. Its `a` is the time of the stamp, and its `b`
 * is minus (the stamp's origin << 8 | 128 if `needs_value` | 64 if `reads_key` | 32 if `spreads` |
 * kind). The flags 64 and 32 need cluster version 8. A replica that does not accept the stamp
 * writes nothing. It replies with a stamp of its own, both as a bulk string and as the reply's
 * version.
 */
#ifndef Q_NODE_LEADERLESS_ROUNDS_WRITE_COPY_H
#define Q_NODE_LEADERLESS_ROUNDS_WRITE_COPY_H

#include "core/leaderless/vector.h"
#include "db/request.h"

/* A copy is logged at most this long after its stamp, and tombstones are kept this much longer. */
#define WRITE_COPY_WINDOW_MS 10000
/* The same limit with `reads_key`. No read has shown that the replica can be reached, so the copy
 * may wait in a cut link. It must not take effect after its client has been told of the failure. */
#define WRITE_COPY_READ_WINDOW_MS 700
/* How long a copy with `spreads` waits for the other replicas once it is durable. */
#define WRITE_COPY_SPREAD_MS 100

#define WRITE_COPY_NEEDS_VALUE 128U
#define WRITE_COPY_READS_KEY   64U
#define WRITE_COPY_SPREADS     32U

enum copy_kind {
    COPY_NONE,     /* An ordinary write. */
    COPY_QUERY,    /* Writes nothing; asks for a stamp above the versions that a read finds. */
    COPY_PROPOSED, /* The only copy so far. Its stamp must be above the key's versions. */
    COPY_REPEATED, /* Another copy may have been logged; a newer version supersedes it. */
    COPY_ORDERED   /* The stamp came from a replica's reply, so a newer version is concurrent. */
};

struct write_copy {
    enum copy_kind kind;
    struct dot stamp;
    bool needs_value; /* A DEL writes no tombstone if the key is absent. */
    /* A SET at `causal` with REQUEST_SAY_REPLACED also does what a read of its key would. It is
     * refused unless the replicas have the writes of its token, and depends on what it replaces. */
    bool reads_key;
    bool spreads; /* The reply waits briefly for all live replicas, beyond what the level needs. */
};

static inline void write_copy_encode(const struct write_copy *copy, struct request *request)
{
    request->a = (int64_t)copy->stamp.hlc;
    request->b = -(int64_t)((uint64_t)copy->stamp.origin << 8 |
                            (copy->needs_value ? WRITE_COPY_NEEDS_VALUE : 0) |
                            (copy->reads_key ? WRITE_COPY_READS_KEY : 0) |
                            (copy->spreads ? WRITE_COPY_SPREADS : 0) | (uint64_t)copy->kind);
}

static inline struct write_copy write_copy_of(const struct request *request)
{
    if (request->b >= 0 || (request->op != OP_SET && request->op != OP_DEL)) {
        return (struct write_copy){.kind = COPY_NONE};
    }
    const uint64_t bits = 0 - (uint64_t)request->b;
    return (struct write_copy){.kind = (enum copy_kind)(bits % WRITE_COPY_SPREADS),
                               .stamp = {(hlc_time)request->a, (origin_id)(bits >> 8)},
                               .needs_value = (bits & WRITE_COPY_NEEDS_VALUE) != 0,
                               .reads_key = (bits & WRITE_COPY_READS_KEY) != 0,
                               .spreads = (bits & WRITE_COPY_SPREADS) != 0};
}

#endif
