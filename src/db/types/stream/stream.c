#include "db/types/stream/stream.h"

#include "base/check.h"
#include "base/os/pages.h"
#include "db/machine/machine_private.h"
#include "db/types/stream/watch.h"
#include "db/types/work.h"

bool stream_open(struct stream *stream,
                 struct machine *machine,
                 struct bytes key,
                 struct buf *reply)
{
    stream->machine = machine;
    stream->key = key;
    stream->is_changed = false;
    stream->watch_version = 0;
    struct collection *collection = &stream->collection;
    const bool is_open = collection_open(collection, machine, key, VALUE_STREAM_TREE, reply);
    struct reader r = reader_of(bytes_of(collection->header, sizeof collection->header));
    stream->state = stream_state_read(&r);
    return is_open;
}

int stream_close(struct stream *stream)
{
    struct collection *collection = &stream->collection;
    if (stream->is_changed) {
        struct writer w = writer_of(collection->header, sizeof collection->header);
        stream_state_write(&w, &stream->state);
        Q_CHECK(writer_size(&w) == STREAM_WATCH_AT);
        write_u64(&w, stream->watch_version);
        collection->keeps_empty = true;
        collection_save(collection);
    }
    return collection_close(collection);
}

int64_t stream_now_ms(const struct stream *stream)
{
    const uint64_t shard_ms = machine_ms(stream->machine);
    const uint64_t read_ms = stream->machine->read_now_ms;
    return (int64_t)(read_ms > shard_ms ? read_ms : shard_ms);
}

void stream_state_write(struct writer *w, const struct stream_state *state)
{
    stream_id_write(w, state->last_id);
    write_u64(w, (uint64_t)state->entries_added);
    stream_id_write(w, state->max_deleted_id);
}

struct stream_state stream_state_read(struct reader *r)
{
    struct stream_state state = {.last_id = stream_id_read(r)};
    state.entries_added = (int64_t)read_u64(r);
    state.max_deleted_id = stream_id_read(r);
    return state;
}

void stream_refuse_too_big(struct stream *stream, size_t start, const char *text, struct buf *reply)
{
    work_add(stream->machine, 0, 4 * (buf_size(reply) - start)); /* Count the discarded reply. */
    buf_chop_to(reply, start);
    reply_error(reply, "TOOBIG", "%s", text);
    stream->is_changed = false;
}

bool stream_reply_fits(struct stream *stream, size_t start, struct buf *reply)
{
    if (buf_size(reply) - start <= (stream->is_changed ? WRITE_REPLY_SIZE_MAX : REPLY_SIZE_MAX)) {
        return true;
    }
    stream_refuse_too_big(stream, start,
                          stream->is_changed
                              ? "the reply would exceed 32 MiB; nothing was done"
                              : "the reply would exceed 64 MiB; ask for a smaller range",
                          reply);
    return false;
}

/* ---- entries ---- */

static struct tree *entries_of(struct stream *stream)
{
    return &stream->collection.trees[STREAM_ENTRIES];
}

static struct bytes key_of(stream_id id, uint8_t room[STREAM_ID_SIZE])
{
    struct writer w = writer_of(room, STREAM_ID_SIZE);
    stream_id_write(&w, id);
    return bytes_of(room, STREAM_ID_SIZE);
}

uint64_t stream_length(const struct stream *stream)
{
    return tree_count(&stream->collection.trees[STREAM_ENTRIES]);
}

stream_id stream_first_id(struct stream *stream)
{
    struct stream_entry entry;
    return stream_entry_at(stream, 0, &entry) ? entry.id : 0;
}

stream_id stream_top_id(struct stream *stream)
{
    struct stream_entry entry;
    return stream_entry_at(stream, stream_length(stream) - 1, &entry) ? entry.id : 0;
}

struct stream_ranks stream_entries_in(struct stream *stream, struct stream_interval interval)
{
    uint8_t room[STREAM_ID_SIZE];
    struct stream_ranks ranks = {.end = stream_length(stream)};
    if (interval.first > interval.last || interval.first > stream->state.last_id) {
        return (struct stream_ranks){ranks.end, ranks.end};
    }
    if (interval.last < stream->state.last_id) {
        (void)tree_find(entries_of(stream), key_of(interval.last + 1, room), &ranks.end, NULL);
    }
    if (interval.first > 0) {
        (void)tree_find(entries_of(stream), key_of(interval.first, room), &ranks.from, NULL);
    }
    return ranks.from <= ranks.end ? ranks : (struct stream_ranks){0};
}

struct stream_ranks stream_entries_after(struct stream *stream, stream_id id)
{
    return id == STREAM_ID_MAX
               ? (struct stream_ranks){0}
               : stream_entries_in(stream, (struct stream_interval){id + 1, STREAM_ID_MAX});
}

bool stream_entry_at(struct stream *stream, uint64_t rank, struct stream_entry *out_entry)
{
    struct tree_entry stored;
    if (!tree_at(entries_of(stream), rank, &stored)) {
        return false;
    }
    struct reader r = reader_of(stored.key);
    *out_entry = (struct stream_entry){.id = stream_id_read(&r), .fields = stored.value};
    return reader_is_done(&r) || stream_corrupt(stream);
}

bool stream_entry_find(struct stream *stream, stream_id id, struct stream_entry *out_entry)
{
    uint8_t room[STREAM_ID_SIZE];
    struct tree_entry stored;
    if (!tree_find(entries_of(stream), key_of(id, room), NULL, &stored)) {
        return false;
    }
    *out_entry = (struct stream_entry){.id = id, .fields = stored.value};
    return true;
}

void stream_entry_put(struct stream *stream, const struct stream_entry *entry)
{
    uint8_t room[STREAM_ID_SIZE];
    (void)tree_put(entries_of(stream), key_of(entry->id, room), entry->fields);
    stream->is_changed = true;
}

bool stream_entry_remove(struct stream *stream, stream_id id)
{
    uint8_t room[STREAM_ID_SIZE];
    const bool is_removed = tree_remove(entries_of(stream), key_of(id, room));
    stream->is_changed = stream->is_changed || is_removed;
    return is_removed;
}

size_t stream_fields_count(struct bytes fields)
{
    struct reader r = reader_of(fields);
    size_t count = 0;
    for (; reader_left(&r) > 0 && !r.failed; count++) {
        (void)read_sized(&r);
    }
    return r.failed || count % 2 != 0 ? 0 : count;
}

void reply_stream_entry(struct stream *stream, const struct stream_entry *entry, struct buf *reply)
{
    reply_array(reply, 2);
    reply_stream_entry_items(stream, entry, reply);
}

void reply_stream_entry_items(struct stream *stream,
                              const struct stream_entry *entry,
                              struct buf *reply)
{
    const size_t count = stream_fields_count(entry->fields);
    if (count == 0) {
        (void)stream_corrupt(stream);
    }
    reply_stream_id(reply, entry->id);
    reply_array(reply, count);
    struct reader r = reader_of(entry->fields);
    for (size_t i = 0; i < count; i++) {
        reply_bulk(reply, read_sized(&r));
    }
}

void reply_stream_entries(struct stream *stream,
                          struct stream_ranks ranks,
                          uint64_t count_max,
                          bool is_backwards,
                          struct buf *reply)
{
    const size_t start = buf_size(reply);
    uint64_t count = ranks.end - ranks.from < count_max ? ranks.end - ranks.from : count_max;
    count = count < REPLY_SIZE_MAX ? count : REPLY_SIZE_MAX; /* More could not fit. */
    reply_array(reply, count);
    struct stream_entry entry;
    for (uint64_t i = 0; i < count && buf_size(reply) - start <= REPLY_SIZE_MAX; i++) {
        if (!stream_entry_at(stream, is_backwards ? ranks.end - 1 - i : ranks.from + i, &entry)) {
            return;
        }
        reply_stream_entry(stream, &entry, reply);
    }
}

void stream_move_replies(const struct machine *machine, struct buf *to, struct buf *from)
{
    const size_t size = buf_size(from);
    if (machine->meter.node != NULL && size > STREAM_BATCH_BYTES) {
        pages_move(buf_reserve(to, size), from->data + from->start, size);
        buf_added(to, size);
    } else {
        buf_append(to, buf_bytes(from));
    }
    buf_deinit(from);
}
