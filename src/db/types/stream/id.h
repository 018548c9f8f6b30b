/* Ids of stream entries: milliseconds in the high half, a sequence number in the low half. */
#ifndef Q_DB_TYPES_STREAM_ID_H
#define Q_DB_TYPES_STREAM_ID_H

#include "base/cursor.h"
#include "base/os/buf.h"

__extension__ typedef unsigned __int128 stream_id;

#define STREAM_ID_MAX  (~(stream_id)0)
#define STREAM_ID_SIZE 16 /* Stored: big endian, so that byte order is numeric order. */

/* Both ends are included. */
struct stream_interval {
    stream_id first;
    stream_id last;
};

static inline stream_id stream_id_of(uint64_t ms, uint64_t sequence)
{
    return (stream_id)ms << 64 | sequence;
}

static inline uint64_t stream_id_ms(stream_id id)
{
    return (uint64_t)(id >> 64);
}

void stream_id_write(struct writer *w, stream_id id);
stream_id stream_id_read(struct reader *r);
void stream_id_print(stream_id id, struct buf *out);
void reply_stream_id(struct buf *reply, stream_id id);

/* Parses "ms-sequence", or "ms", which means sequence 0. */
bool stream_id_from_text(struct bytes text, stream_id *out_id);

/* The parse_ functions below return false after appending an error reply. */
bool parse_stream_id(struct bytes text, stream_id *out_id, struct buf *error);
bool check_stream_ids(const struct bytes *ids, size_t count, struct buf *error);
/* Like parse_stream_id, but also accepts "-" and "+" for the least and the greatest id. */
bool parse_stream_position(struct bytes text, stream_id *out_id, struct buf *error);
/* Parses the two ends of a range. Each is a position, or "(" and an id that is excluded. An end
 * without a sequence number includes its whole millisecond. */
bool parse_stream_interval(struct bytes first,
                           struct bytes last,
                           struct stream_interval *out_interval,
                           struct buf *error);

#endif
