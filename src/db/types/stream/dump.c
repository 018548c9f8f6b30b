/* The stream type, and its form in a backup (docs/formats/backup.md): pairs of a name and a value.
 * A name is the number of a tree and a key in it; the empty name is the stream's state. The index
 * of pending entries by consumer is rebuilt instead of dumped.
 */
#include "base/err.h"
#include "db/types/stream/group.h"

#define STATE_SIZE (2 * STREAM_ID_SIZE + 8)

static uint64_t dump_count(struct collection *collection)
{
    uint64_t count = 1;
    for (enum stream_tree tree = STREAM_ENTRIES; tree <= STREAM_PENDING; tree++) {
        count += tree_count(&collection->trees[tree]);
    }
    return count;
}

static struct bytes dump_at(struct collection *collection,
                            uint64_t index,
                            size_t part,
                            struct buf *scratch)
{
    if (index == 0) {
        return bytes_of(collection->header, part == 0 ? 0 : STATE_SIZE);
    }
    uint64_t rank = index - 1;
    enum stream_tree tree = STREAM_ENTRIES;
    for (; tree < STREAM_PENDING && rank >= tree_count(&collection->trees[tree]); tree++) {
        rank -= tree_count(&collection->trees[tree]);
    }
    struct tree_entry entry = {0};
    if (!tree_at(&collection->trees[tree], rank, &entry) || part == 1) {
        return entry.value;
    }
    buf_append_uint(scratch, tree, 1);
    buf_append(scratch, entry.key);
    return buf_bytes(scratch);
}

const struct type type_stream = {.tree_tag = VALUE_STREAM_TREE,
                                 .name = "stream",
                                 .encoding = "stream",
                                 .scan_flag = REQUEST_SCAN_STREAM,
                                 .record = RECORD_STREAM,
                                 .dump_width = 2,
                                 .dump_count = dump_count,
                                 .dump_at = dump_at,
                                 .restore = "Q.XRESTORE"};

/* Restores one pair; returns false if it is malformed. The result does not depend on the order of
 * the pairs, because the commands of a restore may be repeated. */
static bool restore_pair(struct stream *stream, struct bytes name, struct bytes value)
{
    if (name.size == 0) {
        struct reader r = reader_of(value);
        stream->state = stream_state_read(&r);
        return reader_is_done(&r) && stream->state.entries_added >= 0;
    }
    const struct tree_entry stored = {bytes_of(name.data + 1, name.size - 1), value};
    if (name.data[0] == STREAM_GROUPS || name.data[0] == STREAM_PENDING) {
        return stream_group_restore(stream, (enum stream_tree)name.data[0], stored);
    }
    struct reader r = reader_of(stored.key);
    const struct stream_entry entry = {.id = stream_id_read(&r), .fields = value};
    if (name.data[0] != STREAM_ENTRIES || !reader_is_done(&r) || entry.id == 0 ||
        value.size > STREAM_ENTRY_SIZE_MAX || stream_fields_count(value) == 0) {
        return false;
    }
    stream_entry_put(stream, &entry);
    return true;
}

int stream_restore(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (request->arg_count % 2 == 0) {
        reply_error(reply, "ERR", "wrong number of arguments for 'q.xrestore' command");
        return Q_OK;
    }
    struct stream stream;
    if (stream_open(&stream, machine, request->args[0], reply)) {
        size_t at = 1;
        while (at < request->arg_count &&
               restore_pair(&stream, request->args[at], request->args[at + 1])) {
            at += 2;
        }
        const stream_id top_id = stream_top_id(&stream);
        stream.state.last_id = top_id > stream.state.last_id ? top_id : stream.state.last_id;
        stream.is_changed = at == request->arg_count;
        if (stream.is_changed) {
            reply_status(reply, "OK");
        } else {
            reply_error(reply, "ERR", "pair %zu is not part of a dumped stream", at / 2 + 1);
        }
    }
    return stream_close(&stream);
}
