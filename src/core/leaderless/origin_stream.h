/* One origin's writes to one shard, in order, as a replica keeps them for its peers.
 *
 * Peers miss writes while they are down or cut off. A queue for each peer would store every write
 * several times, and would be lost with the origin. A stream is stored once, and a peer's position
 * in it is that peer's V[origin], which it reports anyway.
 *
 * A message is a *stretch*: all operations of the origin in (prev, until]. A replica accepts it
 * only if it has everything up to `prev`. So loss, duplication and reordering are harmless, and any
 * replica can relay another's stream. A stretch without operations is a heartbeat. `prev` is the
 * previous operation, not the end of the previous stretch, so a lost heartbeat leaves no gap.
 *
 *     operations      10        13   14             20
 *     stretches     (0 ...      13] (13      16]   (14            23]
 *
 * The stream is a ring of descriptors in memory. The caller owns the ring and the payloads, and
 * trims it when no peer needs its front, or when it is too large. A peer that is before `start`
 * then needs a state transfer.
 */
#ifndef Q_CORE_LEADERLESS_ORIGIN_STREAM_H
#define Q_CORE_LEADERLESS_ORIGIN_STREAM_H

#include "base/bytes.h"
#include "core/leaderless/vector.h"

struct origin_operation {
    hlc_time hlc;
    struct bytes payload; /* Borrowed from the node until it is trimmed. */
};

/* What an operation counts for in every limit: its payload and a fixed overhead, so that a bound of
 * bytes is one of operations, too. */
#define ORIGIN_OPERATION_OVERHEAD 32
static inline size_t origin_operation_size(const struct origin_operation *operation)
{
    return operation->payload.size + ORIGIN_OPERATION_OVERHEAD;
}

/* Zeroed memory with a ring is an empty stream from the beginning of time. */
struct origin_stream {
    struct origin_operation *slots; /* Borrowed: `capacity` of them, a power of two, or none. */
    size_t capacity;
    size_t first; /* Place of the oldest, not wrapped. */
    size_t count;
    uint64_t bytes; /* Sum of origin_operation_size over those held. */
    hlc_time start; /* The last operation that is gone; 0 = none is. */
};

/* On the way out the operations are origin_stream_at(first ... first + count - 1); on the way in
 * they are an array beside it. */
struct origin_range {
    origin_id origin;
    hlc_time prev;
    hlc_time until;
    size_t first;
    size_t count;
};

size_t origin_stream_room(const struct origin_stream *stream);
/* Moves to another ring with room for more; returns the old one for the caller to free. */
struct origin_operation *origin_stream_grow(struct origin_stream *stream,
                                            struct origin_operation *slots,
                                            size_t capacity);
/* Room is the caller's duty; the time is larger than all before. */
void origin_stream_append(struct origin_stream *stream, const struct origin_operation *operation);
/* index < count, from the oldest. Borrowed until the next change. */
const struct origin_operation *origin_stream_at(const struct origin_stream *stream, size_t index);
/* Forgets operations up to a time. */
void origin_stream_trim(struct origin_stream *stream, hlc_time upto);

enum origin_lookup {
    ORIGIN_LOOKUP_NOTHING, /* The peer has it all. */
    ORIGIN_LOOKUP_RANGE,
    ORIGIN_LOOKUP_GONE /* The operations are trimmed: the peer needs a state transfer. */
};

/* What follows for a peer that has everything up to `cursor`, out of what is applied here up to
 * `applied`: at most `bytes_max`, or one operation. `origin` of the stretch is left to
 * the caller. */
enum origin_lookup origin_stream_after(const struct origin_stream *stream,
                                       hlc_time cursor,
                                       hlc_time applied,
                                       size_t bytes_max,
                                       struct origin_range *out_range);

/* Whether the times ascend within (prev, until]. Decoders must check it. */
bool origin_range_is_valid(const struct origin_range *range,
                           const struct origin_operation *operations);

#endif
