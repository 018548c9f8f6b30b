/* The stream type and the functions that its commands share.
 *
 * A stream is a collection of four trees (docs/formats/storage.md): its entries by id; its consumer
 * groups and their consumers; the pending entries of each group by id; and an index of the pending
 * entries by consumer and, for some groups, by time. A rank is a position in a tree. Every count
 * and every range of ids is a difference of ranks, so trimming a stream or destroying a group takes
 * logarithmic time.
 *
 * Storage errors are sticky, as in collection.h: stream_close returns the first one.
 */
#ifndef Q_DB_TYPES_STREAM_STREAM_H
#define Q_DB_TYPES_STREAM_STREAM_H

#include "base/err.h"
#include "db/collection/collection.h"
#include "db/types/stream/id.h"

/* Limit on the fields and values of an entry, counting 4 extra bytes for each. A restore passes
 * them all as one argument. */
#define STREAM_ENTRY_SIZE_MAX VALUE_SIZE_MAX
/* Longest name of a group or consumer. Each pending entry stores both names. */
#define STREAM_NAME_MAX 1024
/* Most entries that one command claims or, before cluster version 3, delivers. */
#define STREAM_BATCH_MAX 10000
/* XAUTOCLAIM stops when its reply is this large. Before cluster version 3, XREAD and XREADGROUP do
 * too. */
#define STREAM_BATCH_BYTES ((size_t)8 * 1024 * 1024)
/* XREADGROUP stops delivering entries before its reply exceeds this size (from cluster version 3
 * on). */
#define STREAM_DELIVERY_BYTES ((size_t)30 * 1024 * 1024)
/* Most groups, consumers and pending entries that one command lists or removes one by one. */
#define STREAM_ITEMS_MAX 100000
/* Most pending entries that XPENDING examines, whether or not they pass its IDLE filter. */
#define STREAM_SCAN_MAX 1000000
/* Trimming with "~" removes whole blocks of this many entries or bytes, as Redis does by
 * default. */
#define STREAM_BLOCK_ENTRIES 100
#define STREAM_BLOCK_BYTES   4096

#define ENTRIES_READ_UNKNOWN (-1)

enum stream_tree { STREAM_ENTRIES, STREAM_GROUPS, STREAM_PENDING, STREAM_OWNED };

struct stream_state {
    stream_id last_id;        /* The greatest id ever added. */
    stream_id max_deleted_id; /* The greatest id removed by XDEL. */
    int64_t entries_added;
};

struct stream {
    struct stream_state state;
    struct collection collection;
    struct machine *machine;
    struct bytes key;
    /* Set if the only change is a consumer's seen time (watch.h); else 0. */
    hlc_time watch_version;
    bool is_changed; /* Makes stream_close save the stream. Set by the functions that modify it. */
};

/* Ranks [from, end) of one tree. */
struct stream_ranks {
    uint64_t from;
    uint64_t end;
};

/* Opens a stream; a missing key opens as an empty one. Returns false if WRONGTYPE was replied or
 * the read failed. */
bool stream_open(struct stream *stream,
                 struct machine *machine,
                 struct bytes key,
                 struct buf *reply);
/* Saves any changes and closes the stream. Call it after every stream_open, even a failed one.
 * Returns Q_OK or the first error. */
int stream_close(struct stream *stream);

/* Records Q_ECORRUPT for malformed stored data. Always returns false. */
static inline bool stream_corrupt(struct stream *stream)
{
    if (stream->collection.err == Q_OK) {
        stream->collection.err = Q_ECORRUPT;
    }
    return false;
}

/* Returns the current time: the shard's time or, in a read, the leader's clock if that is later. */
int64_t stream_now_ms(const struct stream *stream);
void stream_state_write(struct writer *w, const struct stream_state *state);
struct stream_state stream_state_read(struct reader *r);

/* Replaces the reply from offset `start` on with a TOOBIG error, and discards the changes to the
 * stream. */
void stream_refuse_too_big(struct stream *stream,
                           size_t start,
                           const char *text,
                           struct buf *reply);
/* Calls stream_refuse_too_big and returns false if the reply from `start` on exceeds the reply size
 * limit. */
bool stream_reply_fits(struct stream *stream, size_t start, struct buf *reply);

/* ---- entries ---- */

struct stream_entry {
    stream_id id;
    struct bytes fields; /* Borrowed until the next entry is read. */
};

uint64_t stream_length(const struct stream *stream);
/* The id of the first entry; 0 when there is none. */
stream_id stream_first_id(struct stream *stream);
/* The id of the last entry, which may be lower than state.last_id; 0 when there is none. */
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
/* Appends the entry's id and its fields, as two items of an array that the caller has begun. */
void reply_stream_entry_items(struct stream *stream,
                              const struct stream_entry *entry,
                              struct buf *reply);
/* Replies with an array of the first `count_max` entries of `ranks`, or of the last ones in reverse
 * order. Stops early once the reply is so large that stream_reply_fits will fail. */
void reply_stream_entries(struct stream *stream,
                          struct stream_ranks ranks,
                          uint64_t count_max,
                          bool is_backwards,
                          struct buf *reply);
/* Appends the replies in `from` to `to`, and frees `from`. Under a memory limit, large replies are
 * moved so that they are not in memory twice. */
void stream_move_replies(const struct machine *machine, struct buf *to, struct buf *from);

#endif
