/* The stream of writes that one origin (a writing replica) has made to one shard, in order, as a
 * replica keeps it for its peers.
 *
 * Peers miss writes while they are down or cut off. A queue for each peer would store every write
 * several times, and would be lost with the origin. A stream is stored once, and a peer's position
 * in it is that peer's version vector entry V[origin], which it reports anyway.
 *
 * A message is a *range*: all operations of the origin in (prev, until]. A replica accepts it only
 * if it has everything up to `prev`. So loss, duplication and reordering are harmless, and any
 * replica can relay another's stream. A range without operations is a heartbeat. `prev` is the
 * previous operation, not the end of the previous range, so a lost heartbeat leaves no gap.
 *
 *     operations      10        13   14             20
 *     ranges        (0 ...      13] (13      16]   (14            23]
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

/* The fixed overhead that every limit adds to an operation's payload, so that a limit on bytes also
 * limits the number of operations. */
#define ORIGIN_OPERATION_OVERHEAD 32
static inline size_t origin_operation_size(const struct origin_operation *operation)
{
    return operation->payload.size + ORIGIN_OPERATION_OVERHEAD;
}

/* A zeroed struct is an empty stream that starts at time 0. */
struct origin_stream {
    struct origin_operation *slots; /* Borrowed ring of `capacity` slots, a power of two or 0. */
    size_t capacity;
    size_t first; /* Index of the oldest operation, before wrapping. */
    size_t count;
    uint64_t bytes; /* Sum of origin_operation_size over those held. */
    hlc_time start; /* Time of the last trimmed operation; 0 = none. */
};

/* An origin's operations in (prev, until]. When sending, they are origin_stream_at(first ... first
 * + count - 1). When receiving, they are in a separate array. */
struct origin_range {
    origin_id origin;
    hlc_time prev;
    hlc_time until;
    size_t first;
    size_t count;
};

size_t origin_stream_room(const struct origin_stream *stream);
/* Moves the stream to the larger ring `slots`. Returns the old ring for the caller to free. */
struct origin_operation *origin_stream_grow(struct origin_stream *stream,
                                            struct origin_operation *slots,
                                            size_t capacity);
/* The stream must have room, and the operation must be later than all before it. */
void origin_stream_append(struct origin_stream *stream, const struct origin_operation *operation);
/* Returns operation `index`, counted from the oldest. The pointer is valid until the stream
 * changes. */
const struct origin_operation *origin_stream_at(const struct origin_stream *stream, size_t index);
/* Drops the operations up to and including time `upto`. */
void origin_stream_trim(struct origin_stream *stream, hlc_time upto);

enum origin_lookup {
    ORIGIN_LOOKUP_NOTHING, /* The peer is up to date. */
    ORIGIN_LOOKUP_RANGE,
    ORIGIN_LOOKUP_GONE /* The operations are trimmed: the peer needs a state transfer. */
};

/* Finds the next range for a peer that has everything up to `cursor`. The range ends no later than
 * `applied`, and holds at most `bytes_max` bytes, or a single larger operation. The caller sets
 * out_range->origin. */
enum origin_lookup origin_stream_after(const struct origin_stream *stream,
                                       hlc_time cursor,
                                       hlc_time applied,
                                       size_t bytes_max,
                                       struct origin_range *out_range);

/* Whether the times ascend within (prev, until]. Decoders must check it. */
bool origin_range_is_valid(const struct origin_range *range,
                           const struct origin_operation *operations);

#endif
