/* Streams: what their commands share.
 *
 * A stream is a collection of four trees (docs/formats/storage.md): its entries by id; its consumer
 * groups and their consumers; the pending entries of each group by id; and an index of those by
 * consumer. Every count, and every range of ids, is a difference of ranks, so trimming a stream or
 * destroying a group takes logarithmic time.
 *
 * Storage errors are sticky, as in collection.h: they are returned when the stream is closed.
 */
#ifndef Q_DB_TYPES_STREAM_STREAM_H
#define Q_DB_TYPES_STREAM_STREAM_H

#include "base/err.h"
#include "db/collection/collection.h"
#include "db/types/stream/id.h"

/* The fields and values of an entry, with 4 bytes more for each: one argument of a restore. */
#define STREAM_ENTRY_SIZE_MAX VALUE_SIZE_MAX
/* Of a group or a consumer. Each pending entry repeats both. */
#define STREAM_NAME_MAX 1024
/* Entries that one command claims, or before cluster version 3 delivers. */
#define STREAM_BATCH_MAX 10000
/* XAUTOCLAIM stops when its reply is this large; before cluster version 3, so does a read. */
#define STREAM_BATCH_BYTES ((size_t)8 * 1024 * 1024)
/* An XREADGROUP with a larger reply is refused, and delivers nothing. */
#define STREAM_DELIVERY_BYTES ((size_t)30 * 1024 * 1024)
/* Groups, consumers and pending entries that one command lists or removes one by one. */
#define STREAM_ITEMS_MAX 100000
/* Pending entries that XPENDING looks at, idle or not. */
#define STREAM_SCAN_MAX 1000000
/* Trimming with "~" removes whole blocks of so many entries or bytes, as Redis does by default. */
#define STREAM_BLOCK_ENTRIES 100
#define STREAM_BLOCK_BYTES   4096

#define ENTRIES_READ_UNKNOWN (-1)

enum stream_tree { STREAM_ENTRIES, STREAM_GROUPS, STREAM_PENDING, STREAM_OWNED };

struct stream_state {
    stream_id last_id;        /* The greatest ever added. */
    stream_id max_deleted_id; /* By XDEL. */
    int64_t entries_added;
};

struct stream {
    struct stream_state state;
    struct collection collection;
    struct machine *machine;
    struct bytes key;
    hlc_time watch_version; /* If only a consumer was seen (watch.h); else 0. */
    bool is_changed; /* stream_close saves it. The functions below that change it set this. */
};

/* Ranks [from, end) of one tree. */
struct stream_ranks {
    uint64_t from;
    uint64_t end;
};

/* A missing key opens as an empty stream. False: WRONGTYPE was replied, or the read failed. */
bool stream_open(struct stream *stream,
                 struct machine *machine,
                 struct bytes key,
                 struct buf *reply);
/* Follows every stream_open. Q_OK or the first error. */
int stream_close(struct stream *stream);

/* Reports stored data that makes no sense. Returns false. */
static inline bool stream_corrupt(struct stream *stream)
{
    if (stream->collection.err == Q_OK) {
        stream->collection.err = Q_ECORRUPT;
    }
    return false;
}

/* Shard time, or the leader's clock in a read. */
int64_t stream_now_ms(const struct stream *stream);
void stream_state_write(struct writer *w, const struct stream_state *state);
struct stream_state stream_state_read(struct reader *r);

/* Replaces what was replied from `start` on by TOOBIG, and drops the changes. */
void stream_refuse_too_big(struct stream *stream,
                           size_t start,
                           const char *text,
                           struct buf *reply);
/* Does that and returns false if the reply from `start` on exceeds the limit of replies. */
bool stream_reply_fits(struct stream *stream, size_t start, struct buf *reply);

/* ---- entries ---- */

struct stream_entry {
    stream_id id;
    struct bytes fields; /* Borrowed until the next entry is read. */
};

uint64_t stream_length(const struct stream *stream);
/* The id of the first entry; 0 when there is none. */
stream_id stream_first_id(struct stream *stream);
/* The same for the last entry, which may be before state.last_id. */
stream_id stream_top_id(struct stream *stream);
struct stream_ranks stream_entries_in(struct stream *stream, struct stream_interval interval);
struct stream_ranks stream_entries_after(struct stream *stream, stream_id id);
bool stream_entry_at(struct stream *stream, uint64_t rank, struct stream_entry *out_entry);
bool stream_entry_find(struct stream *stream, stream_id id, struct stream_entry *out_entry);
void stream_entry_put(struct stream *stream, const struct stream_entry *entry);
bool stream_entry_remove(struct stream *stream, stream_id id);
/* The number of fields and values; 0 when they are malformed. */
size_t stream_fields_count(struct bytes fields);
void reply_stream_entry(struct stream *stream, const struct stream_entry *entry, struct buf *reply);
/* An array of the first `count_max` entries of `ranks`, or of the last ones, backwards. It is cut
 * short when stream_reply_fits would fail. */
void reply_stream_entries(struct stream *stream,
                          struct stream_ranks ranks,
                          uint64_t count_max,
                          bool is_backwards,
                          struct buf *reply);
/* Appends collected replies, and frees them. Under a memory limit they are not held twice. */
void stream_move_replies(const struct machine *machine, struct buf *to, struct buf *from);

#endif
