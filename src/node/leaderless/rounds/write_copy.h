/* Encodes one copy (attempt) of a retried write as a request to a replica.
 * All copies of a write carry the same timestamp, the "stamp", so the write takes effect at most
 * once.
 *
 * A copy is a SET without expiry or a DEL of one key. Its `a` is the time of the stamp, and its `b`
 * is minus (the stamp's origin << 8 | 128 if `needs_value` | kind). A replica that does not accept
 * the stamp writes nothing. It replies with a stamp of its own, both as a bulk string and as the
 * reply's version.
 */
#ifndef Q_NODE_LEADERLESS_ROUNDS_WRITE_COPY_H
#define Q_NODE_LEADERLESS_ROUNDS_WRITE_COPY_H

#include "core/leaderless/vector.h"
#include "db/request.h"

/* A copy is logged at most this long after its stamp, and tombstones are kept this much longer. */
#define WRITE_COPY_WINDOW_MS   10000
#define WRITE_COPY_NEEDS_VALUE 128U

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
};

static inline void write_copy_encode(const struct write_copy *copy, struct request *request)
{
    request->a = (int64_t)copy->stamp.hlc;
    request->b =
        -(int64_t)((uint64_t)copy->stamp.origin << 8 |
                   (copy->needs_value ? WRITE_COPY_NEEDS_VALUE : 0) | (uint64_t)copy->kind);
}

static inline struct write_copy write_copy_of(const struct request *request)
{
    if (request->b >= 0 || (request->op != OP_SET && request->op != OP_DEL)) {
        return (struct write_copy){.kind = COPY_NONE};
    }
    const uint64_t bits = 0 - (uint64_t)request->b;
    return (struct write_copy){.kind = (enum copy_kind)(bits % WRITE_COPY_NEEDS_VALUE),
                               .stamp = {(hlc_time)request->a, (origin_id)(bits >> 8)},
                               .needs_value = (bits & WRITE_COPY_NEEDS_VALUE) != 0};
}

#endif
